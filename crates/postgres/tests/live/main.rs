//! Tests with PostgreSQL.
