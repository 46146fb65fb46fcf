//! The thread that routes changes to watchers while they are too many for the applier.
//!
//! It knows only that it was woken. The hub keeps what is to be routed.

use crate::mailbox::Mailbox;
use crate::mailboxes::{Mail, unpack};
use std::sync::Arc;
use std::task::Wake;
use tenet_base::sizes::WATCH_COSTLY_PLACES_MIN;
use tenet_member::WatchHub;

/// The mailbox of the router. Its messages say nothing.
pub(crate) struct RouterMailbox(Mailbox<Mail<()>>);

impl RouterMailbox {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(RouterMailbox(Mailbox::new()))
    }

    pub(crate) fn stop(&self) {
        self.0.push(Mail::Stop);
    }
}

impl Wake for RouterMailbox {
    fn wake(self: Arc<Self>) {
        self.0.push(Mail::Message(()));
    }
}

pub(crate) fn run_router(hub: &WatchHub, mailbox: &Arc<RouterMailbox>) {
    hub.set_router(Arc::clone(mailbox).into(), WATCH_COSTLY_PLACES_MIN);
    let mut mail = Vec::new();
    loop {
        mailbox.0.receive(&mut mail, None);
        hub.route_waiting();
        if unpack(&mut mail, &mut Vec::new()) {
            return;
        }
    }
}
