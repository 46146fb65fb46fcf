//! Tests of the actors of one member, with a disk that completes operations when the test says so.

mod acknowledgement;
mod background;
mod bounds;
mod driver;
mod truncation;
mod unread;
