//! The tables and their migrations. `docs/internals/formats.md` describes them.

use std::time::Duration;

use tidegate_store::{StoreError, StoreErrorKind};
use tokio_postgres::Row;
use tokio_postgres::error::SqlState;

use crate::connection::Session;
use crate::error::{Failure, column};

/// Each step leads to the next format. Never change a step that has been released.
const MIGRATIONS: [&str; 1] = [r#"
    CREATE TABLE tidegate_shard (
        name text COLLATE "C" PRIMARY KEY,
        phase text NOT NULL,
        import text,
        epoch bigint NOT NULL,
        token uuid,
        holder text,
        address text,
        expires_at timestamptz NOT NULL,
        running boolean NOT NULL DEFAULT false
    );
    CREATE TABLE tidegate_fence (
        shard text COLLATE "C" PRIMARY KEY,
        token uuid,
        save bigint NOT NULL
    );
    CREATE TABLE tidegate_record (
        shard text COLLATE "C",
        space smallint,
        key bytea,
        value bytea NOT NULL,
        PRIMARY KEY (shard, space, key)
    );
    CREATE TABLE tidegate_agent (
        shard text COLLATE "C",
        name text COLLATE "C",
        address text NOT NULL,
        version text NOT NULL,
        seen_at timestamptz NOT NULL,
        PRIMARY KEY (shard, name)
    );"#];

pub(crate) const FORMAT: &str = "SELECT coalesce(max(format), 0) FROM tidegate_format";

/// The key of the lock for migrations: "tidegate" in ASCII.
const LOCK: i64 = i64::from_be_bytes(*b"tidegate");

/// Creates or migrates the tables if needed.
pub(crate) async fn prepare(session: &Session, limit: Duration) -> Result<(), StoreError> {
    if is_current(session, limit).await? {
        return Ok(());
    }
    match session.batch(&migration(), limit).await {
        Ok(()) => is_current(session, limit).await.map(drop),
        Err(failure) if matches!(failure.code().map(SqlState::code), Some("42501" | "3F000")) => {
            Err(cannot_create(session))
        }
        Err(failure) => Err(failure.explain(&session.server)),
    }
}

/// Checks that the user may change the tables, or create them.
pub(crate) async fn check(session: &Session, limit: Duration) -> Result<(), StoreError> {
    let explain = |failure: Failure| failure.explain(&session.server);
    if is_current(session, limit).await? {
        let tables = ["shard", "fence", "record", "agent"];
        let writes = tables.map(|table| {
            format!(
                "INSERT INTO tidegate_{table} SELECT * FROM tidegate_{table} WHERE false;
                 DELETE FROM tidegate_{table} WHERE false;
                 SELECT FROM tidegate_{table} WHERE false FOR UPDATE;"
            )
        });
        return session.batch(&writes.concat(), limit).await.map_err(explain);
    }
    let statement = "SELECT 1 WHERE has_schema_privilege(current_schema(), 'CREATE')";
    let rows = session.query(statement, &[], limit).await.map_err(explain)?;
    if rows.is_empty() { Err(cannot_create(session)) } else { Ok(()) }
}

/// Returns whether the result of [`FORMAT`] is the current format. A newer one is an error.
pub(crate) fn check_format(rows: &[Row]) -> Result<bool, StoreError> {
    let found = rows.first().map_or(Ok(0), |row| column::<i32>(row, 0))?;
    let found = usize::try_from(found).unwrap_or_default();
    let current = MIGRATIONS.len();
    if found > current {
        let context = format!(
            "the tables in PostgreSQL have format {found}, but this version supports {current}; upgrade tidegate"
        );
        return Err(StoreError::new(StoreErrorKind::Invalid, context));
    }
    Ok(found == current)
}

async fn is_current(session: &Session, limit: Duration) -> Result<bool, StoreError> {
    match session.query(FORMAT, &[], limit).await {
        Ok(rows) => check_format(&rows),
        Err(failure) if failure.code() == Some(&SqlState::UNDEFINED_TABLE) => Ok(false),
        Err(failure) => Err(failure.explain(&session.server)),
    }
}

/// Returns all migrations as one request, and so one transaction. A frozen client cannot keep its lock.
fn migration() -> String {
    let steps = (1..).zip(MIGRATIONS).map(|(format, step): (i32, _)| {
        format!("IF ({FORMAT}) < {format} THEN {step} INSERT INTO tidegate_format VALUES ({format}); END IF;")
    });
    format!(
        "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
         SELECT pg_advisory_xact_lock({LOCK});
         CREATE TABLE IF NOT EXISTS tidegate_format (format int PRIMARY KEY);
         DO $$ BEGIN {} END $$",
        steps.collect::<Vec<_>>().concat()
    )
}

fn cannot_create(session: &Session) -> StoreError {
    let context = format!(
        "PostgreSQL at {}: the user may not create or migrate the tables; make it the owner of the database, or run \
         GRANT USAGE, CREATE ON SCHEMA public TO <user>",
        session.server
    );
    StoreError::new(StoreErrorKind::Denied, context)
}
