//! Handles rows that a restored database rejects: the resync finishes, and loads resume, without them.
//!
//! This is as safe as any other unwritten change: dirty objects stay in memory, which is consulted first.

use std::sync::Arc;

use crate::{
    handle::Sid,
    machine::{
        State,
        change::Change,
        dirty::{DirtyKey, Rank},
        record::OutboxEntry,
        slot::SessionKey,
    },
    row::{LogVersion, RowKey},
};

impl State {
    /// Gives the current version to a row that the resync is waiting for.
    pub(super) fn postpone(&mut self, key: RowKey) {
        let Some(up_to) = self.resync.as_ref().map(|resync| resync.up_to) else { return };
        let version = self.version();
        match key {
            RowKey::Session { sid, kind } => {
                if let Some(sid) = Sid::parse(&sid) {
                    self.postpone_session((sid, kind), up_to);
                }
            }
            RowKey::Outbox { id } => {
                if let Some(old) =
                    self.slot(0).outbox.get(&id).filter(|old| old.is_dirty && old.version <= up_to)
                {
                    let entry = Some(Arc::new(OutboxEntry { version, ..OutboxEntry::clone(old) }));
                    self.change(Change::LogoutNotification { id, entry });
                }
            }
            RowKey::Fence { scope, kind } => {
                let key = (scope, kind);
                let fence = Arc::make_mut(&mut self.fences).get_mut(&key);
                if let Some(fence) = fence.filter(|fence| fence.is_dirty && fence.version <= up_to) {
                    let was = std::mem::replace(&mut fence.version, version);
                    self.move_end(DirtyKey::Fence(Box::new(key)), was);
                }
            }
        }
    }

    fn postpone_session(&mut self, key: SessionKey, up_to: LogVersion) {
        let slot = key.0.slot();
        let version = self.version();
        if self.slot(slot).sessions.get(&key).is_some_and(|old| old.row.is_dirty && old.row.version <= up_to)
        {
            self.make_dirty(key, version);
        }
        let was = self.in_slot(slot, |slot| {
            let end = slot.tombstones.get_mut(&key).filter(|end| end.is_dirty && end.version <= up_to)?;
            Some(std::mem::replace(&mut end.version, version))
        });
        if let Some(was) = was {
            self.move_end(DirtyKey::Session(key.0, key.1), was);
        }
    }

    fn move_end(&mut self, key: DirtyKey, was: LogVersion) {
        self.dirty.remove(Rank::End, was, key.clone());
        self.dirty.add(Rank::End, self.version(), key);
    }
}
