//! Polls and takeovers.

use std::sync::Arc;
use std::time::Duration;

use ring::rand::{SecureRandom as _, SystemRandom};
use tidegate_store::{StoreError, StoreErrorKind};
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::connection::{Connection, Parameters};
use crate::error::column;
use crate::{AgentInfo, Database, PostgresState, ShardReader, ShardStatus, schema, status};

const REGISTER: &str = "
    INSERT INTO tidegate_agent (shard, name, address, version, seen_at)
    SELECT $1, $2, $3, $4, now()
    ON CONFLICT (shard, name) DO UPDATE SET address = $3, version = $4, seen_at = now()";

/// The same token succeeds again, so the statement can be repeated after a lost response. A transfer (`$6`) accepts any
/// phase, and replaces an interrupted transfer at once. The update of the fence waits for a running save.
const ACQUIRE: &str = "
    WITH taken AS (
        INSERT INTO tidegate_shard AS s (name, phase, epoch, token, holder, address, expires_at)
        SELECT $1, 'ready', 1, $2::uuid, $3, $4, clock_timestamp() + make_interval(secs => $5)
        ON CONFLICT (name) DO UPDATE
        SET epoch = s.epoch + (s.token IS DISTINCT FROM $2::uuid)::int, token = $2::uuid, holder = $3, address = $4,
            expires_at = clock_timestamp() + make_interval(secs => $5), running = false
        WHERE (s.token IS NULL OR s.token = $2::uuid OR s.expires_at <= clock_timestamp()
               OR ($6 AND s.holder = $3 AND s.address = $4))
          AND (s.phase = 'ready' OR $6)
        RETURNING epoch
    ), fence AS (
        INSERT INTO tidegate_fence (shard, token, save) SELECT $1, $2::uuid, 0 FROM taken
        ON CONFLICT (shard) DO UPDATE SET token = $2::uuid
        RETURNING save
    )
    SELECT epoch, save FROM taken, fence";

/// The state of one router in a [`Database`], with its lease and agents. Clones share one connection.
///
/// All methods return an error if the database is unavailable or refuses the request.
#[derive(Debug, Clone)]
pub struct Shard {
    pub(crate) database: Database,
    pub(crate) name: String,
    pub(crate) lease: Duration,
    connection: Arc<Connection>,
}

#[allow(clippy::missing_errors_doc, reason = "the type documents the errors")]
impl Shard {
    pub(crate) fn new(database: Database, name: String) -> Self {
        let connection = Arc::new(Connection::new(database.clone()));
        Self { database, name, lease: Duration::from_secs(10), connection }
    }

    /// Sets how long the lease lasts after a takeover or renewal. Default: 10 s. At most one day.
    pub fn with_lease(mut self, lease: Duration) -> Self {
        self.lease = lease.min(Duration::from_hours(24));
        self
    }

    /// Returns the name of the shard.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the lease and the agents.
    pub async fn status(&self) -> Result<ShardStatus, StoreError> {
        ShardStatus::from_rows(&self.query(status::QUERY, &[(&self.name, Type::TEXT)]).await?)
    }

    /// Returns its database.
    pub fn database(&self) -> &Database {
        &self.database
    }

    /// Returns a text that identifies the tables. It is the same on a physical replica, and differs in a restored dump.
    pub async fn database_id(&self) -> Result<String, StoreError> {
        let tables = "SELECT 'tidegate_shard'::regclass::oid::text, EXISTS (
            SELECT FROM pg_proc WHERE proname = 'pg_control_system' AND has_function_privilege(oid, 'EXECUTE'))";
        let mut parts: Vec<String> = Vec::new();
        for row in self.query(tables, &[]).await? {
            parts.push(column(&row, 0)?);
            // A managed service may deny the function.
            let database = if column(&row, 1)? {
                "SELECT system_identifier || '/' || current_database() FROM pg_control_system()"
            } else {
                "SELECT current_database()::text"
            };
            for row in self.query(database, &[]).await? {
                parts.push(column(&row, 0)?);
            }
        }
        Ok(parts.join("/"))
    }

    /// Registers `agent` as seen now, and returns the lease and the agents.
    pub async fn poll(&self, agent: &AgentInfo) -> Result<ShardStatus, StoreError> {
        let parameters: &Parameters<'_> = &[
            (&self.name, Type::TEXT),
            (&agent.name, Type::TEXT),
            (&agent.address, Type::TEXT),
            (&agent.version, Type::TEXT),
        ];
        self.query(REGISTER, parameters).await?;
        self.status().await
    }

    /// Takes the lease if it is free. Returns `None` while it is held, also by an agent of the same name.
    ///
    /// A shard that is not [`Ready`](crate::Phase::Ready) is an error: [`InUse`](StoreErrorKind::InUse) during an import, and
    /// [`Invalid`](StoreErrorKind::Invalid) after a move.
    pub async fn acquire(&self, agent: &AgentInfo) -> Result<Option<PostgresState>, StoreError> {
        self.poll(agent).await?.phase.check(&self.name)?;
        self.take(agent, false).await
    }

    /// Returns a read-only view of the records. It needs no lease.
    pub fn reader(&self) -> ShardReader {
        ShardReader::new(self)
    }

    /// Removes an agent from the list, and returns whether it was listed. Its next poll registers it again.
    pub async fn remove_agent(&self, name: &str) -> Result<bool, StoreError> {
        let statement = "DELETE FROM tidegate_agent WHERE shard = $1 AND name = $2 RETURNING 1";
        let removed = self.query(statement, &[(&self.name, Type::TEXT), (&name, Type::TEXT)]).await?;
        Ok(!removed.is_empty())
    }

    /// Removes the agents that were last seen more than `age` ago, and returns their number.
    pub async fn remove_agents_older_than(&self, age: Duration) -> Result<usize, StoreError> {
        let statement = "DELETE FROM tidegate_agent
            WHERE shard = $1 AND extract(epoch FROM now() - seen_at) > $2 RETURNING 1";
        let removed = self.query(statement, &[(&self.name, Type::TEXT), (&age.as_secs_f64(), Type::FLOAT8)]).await?;
        Ok(removed.len())
    }

    pub(crate) async fn take(&self, agent: &AgentInfo, transfer: bool) -> Result<Option<PostgresState>, StoreError> {
        // A newer agent may have migrated the tables since this connection was opened.
        schema::check_format(&self.query(schema::FORMAT, &[]).await?)?;
        let timeout = self.database.timeout;
        self.connection.run(|session| async move { session.end_dead_sessions(timeout).await }).await?;
        let token = random_token()?;
        let parameters: &Parameters<'_> = &[
            (&self.name, Type::TEXT),
            (&token, Type::TEXT),
            (&agent.name, Type::TEXT),
            (&agent.address, Type::TEXT),
            (&self.lease.as_secs_f64(), Type::FLOAT8),
            (&transfer, Type::BOOL),
        ];
        let rows = self.query(ACQUIRE, parameters).await?;
        let Some(row) = rows.first() else { return Ok(None) };
        let epoch = column::<i64>(row, 0)?.unsigned_abs();
        Ok(Some(PostgresState::new(self.clone(), agent.clone(), token.clone(), epoch, column(row, 1)?)))
    }

    /// Runs a small statement. Its time limit leaves room for a second renewal before the lease expires.
    pub(crate) async fn query(&self, statement: &str, parameters: &Parameters<'_>) -> Result<Vec<Row>, StoreError> {
        let limit = (self.lease * 3 / 10).max(Duration::from_secs(3));
        self.connection.query(statement, parameters, limit).await
    }
}

/// Returns 128 random bits in a form that PostgreSQL accepts as a UUID.
pub(crate) fn random_token() -> Result<String, StoreError> {
    let mut bytes = [0; 16];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.map_err(|_| StoreError::new(StoreErrorKind::Io, "the operating system provides no random numbers"))?;
    Ok(format!("{:032x}", u128::from_be_bytes(bytes)))
}
