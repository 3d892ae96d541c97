//! Devices without a browser, as the cluster keeps them while they wait for a person (RFC 8628).

use keyraft_cluster::command::{
    Command, DeviceDecision, Hash, OfflineGrant, Outcome, Polled, SessionStep, SignIn, StartDevice,
};
use keyraft_model::{ClientUuid, RealmId};

use crate::{
    Error,
    sessions::{Sessions, Started, started, unexpected},
};

impl Sessions {
    /// Lets a device wait; says whether it does. Not so while another one waits under that user code.
    ///
    /// # Errors
    /// [`Error::Busy`] at the state's bound; [`Error::Unavailable`].
    pub async fn start_device(&self, start: StartDevice) -> Result<bool, Error> {
        match self.write(Command::StartDevice(start)).await? {
            Outcome::Done { .. } => Ok(true),
            Outcome::Taken(false) => Ok(false),
            other => Err(unexpected(&other)),
        }
    }

    /// Notes what a person decided about the device of that user code; says whether there was still something to decide.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn decide_device(
        &self,
        realm: &RealmId,
        user_code: Hash,
        decision: DeviceDecision,
    ) -> Result<bool, Error> {
        match self.write(Command::DecideDevice { realm: realm.clone(), user_code, decision }).await? {
            Outcome::Decided(decided) => Ok(decided),
            other => Err(unexpected(&other)),
        }
    }

    /// Signs a person in and notes his yes for the device of that user code; `None`: none waits, and nothing was done.
    ///
    /// His failures are forgotten where `is_counted` says so.
    ///
    /// # Errors
    /// As [`Sessions::start`].
    pub async fn approve_device(
        &self,
        session: SessionStep,
        user_code: Hash,
        is_counted: bool,
    ) -> Result<Option<Started>, Error> {
        let sign_in = Box::new(SignIn { session, attempt: None, is_counted });
        match self.write(Command::ApproveDevice(sign_in, user_code)).await? {
            Outcome::Decided(_) => Ok(None),
            outcome => started(outcome).map(Some),
        }
    }

    /// Asks for a device what was decided; a decision is told once.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn poll_device(
        &self,
        slot: u16,
        device_code: Hash,
        client: &ClientUuid,
    ) -> Result<Polled, Error> {
        match self.write(Command::PollDevice { slot, device_code, client: client.clone() }).await? {
            Outcome::Polled(polled) => Ok(polled),
            other => Err(unexpected(&other)),
        }
    }

    /// Takes a yes and starts the client's offline session with it; `None`: there is none to take.
    ///
    /// # Errors
    /// As [`Sessions::start`].
    pub async fn poll_offline(
        &self,
        slot: u16,
        device_code: Hash,
        client: &ClientUuid,
        grant: OfflineGrant,
    ) -> Result<Option<Started>, Error> {
        match self.write(Command::PollOffline { slot, device_code, client: client.clone(), grant }).await? {
            Outcome::Polled(_) => Ok(None),
            outcome => started(outcome).map(Some),
        }
    }
}
