//! The expectations of the traits with optional methods.
#![allow(unreachable_pub, reason = "the public mocks return these expectations")]

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use futures::stream::BoxStream;
use mockall::mock;
use tidegate_base::Secret;
use tidegate_detect::{BlindSpot, Finding, Inputs, PendingIssue, RuleStatus, Variation};
use tidegate_event::{Cursor, IssueEvent, Resource, Signal, Trace};
use tidegate_sink::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, Responder, SinkError};
use tidegate_source::{Intake, MetricDemand, SourceError};
use tidegate_store::{Append, BatchChunk, Chunk, EventBatch, Mark, Position, StoreError};

type BorrowedResponder<'a> = dyn Responder + 'a;
pub(super) type Opened = Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError>;

mock! {
    #[derive(Debug)]
    pub Clock {
        pub fn now(&self) -> DateTime<Utc>;
        pub fn system_time(&self) -> DateTime<Utc>;
        pub fn steady_time(&self) -> DateTime<Utc>;
    }
}

mock! {
    #[derive(Debug)]
    pub Source {
        pub fn name(&self) -> &str;
        pub fn open(&self, from: Option<Cursor>) -> Opened;
        pub fn open_with_demand(&self, from: Option<Cursor>, demand: MetricDemand) -> Opened;
    }
}

mock! {
    #[derive(Debug)]
    pub Detector {
        pub fn kind(&self) -> &str;
        pub fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>);
        pub fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>);
        pub fn inputs(&self) -> Inputs;
        pub fn metric_limit(&self) -> Option<(&'static str, f64)>;
        pub fn variation(&self) -> Option<Arc<dyn Variation>>;
        pub fn status(&self) -> Option<RuleStatus>;
        pub fn pending(&self, cluster: &Resource) -> Vec<PendingIssue>;
        pub fn blind_spot(&self) -> Option<BlindSpot>;
        pub fn trace(&self, issue: &IssueEvent) -> Option<Trace>;
        pub fn save_progress(&self) -> Option<String>;
        pub fn restore_progress(&mut self, saved: &str, pause: Duration);
        pub fn step_clock(&mut self, step: TimeDelta);
        pub fn reports_silence(&self) -> bool;
        pub fn forget_issue(&mut self, issue: &IssueEvent);
    }
}

mock! {
    #[derive(Debug)]
    pub Sink {
        pub fn profile(&self) -> &Profile;
        pub fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError>;
        pub fn probe(&self) -> Result<Probe, SinkError>;
        pub fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError>;
        pub fn preview(&self, delivery: &Delivery) -> Result<String, SinkError>;
        pub fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError>;
        pub fn listener(&self) -> Option<Arc<dyn Listener>>;
    }
}

mock! {
    #[derive(Debug)]
    pub Listener {
        pub fn connection(&self) -> &str;
        pub fn listen<'a>(&self, responder: &'a BorrowedResponder<'a>) -> SinkError;
        pub fn tokens(&self) -> &Vec<Secret>;
        pub fn allows(&self, user: &str) -> bool;
        pub fn probe(&self) -> Result<Probe, SinkError>;
    }
}

mock! {
    #[derive(Debug)]
    pub EventLog {
        pub fn append(&self, append: Append) -> Result<Position, StoreError>;
        pub fn read(&self, from: Position, max_bytes: usize) -> Result<Chunk, StoreError>;
        pub fn release(&self, before: Position) -> Result<(), StoreError>;
        pub fn marks(&self) -> Result<Vec<Mark>, StoreError>;
        pub fn append_batches(&self, batches: Vec<EventBatch>, marks: Vec<Mark>) -> Result<Position, StoreError>;
        pub fn read_batches(&self, from: Position, max_bytes: usize) -> Result<BatchChunk, StoreError>;
        pub fn is_filling(&self) -> bool;
        pub fn oldest(&self) -> Option<Position>;
        pub fn size_bytes(&self) -> Option<u64>;
    }
}
