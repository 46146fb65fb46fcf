//! Picks one of a peer's URLs: the same one until it fails, then the next.

use crate::url::PeerUrl;
use parking_lot::Mutex;

/// The URLs of a peer and the current one.
#[derive(Debug)]
pub(crate) struct Picker(Mutex<Picked>);

#[derive(Debug)]
struct Picked {
    urls: Vec<PeerUrl>,
    at: usize,
}

impl Picker {
    /// Starts with the first URL. There must be at least one.
    pub(crate) fn new(urls: Vec<PeerUrl>) -> Picker {
        assert!(!urls.is_empty(), "a peer without URLs cannot be reached");
        Picker(Mutex::new(Picked { urls, at: 0 }))
    }

    /// The current URL.
    pub(crate) fn pick(&self) -> PeerUrl {
        let picked = self.0.lock();
        picked.urls[picked.at].clone()
    }

    /// Switches to the next URL, unless another task already has.
    pub(crate) fn failed(&self, url: &PeerUrl) {
        let mut picked = self.0.lock();
        if picked.urls[picked.at] == *url {
            picked.at = (picked.at + 1) % picked.urls.len();
        }
    }

    /// Replaces the URLs.
    pub(crate) fn update(&self, urls: Vec<PeerUrl>) {
        assert!(!urls.is_empty(), "a peer without URLs cannot be reached");
        *self.0.lock() = Picked { urls, at: 0 };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concurrent_failures_of_one_url_switch_only_once() {
        let urls = PeerUrl::parse_list("http://a:1,http://b:2").unwrap();
        let picker = Picker::new(urls.clone());
        assert_eq!(picker.pick(), urls[0]);
        picker.failed(&urls[0]);
        picker.failed(&urls[0]);
        assert_eq!(picker.pick(), urls[1]);
        picker.failed(&urls[1]);
        assert_eq!(picker.pick(), urls[0]);
        picker.update(urls[1..].to_vec());
        assert_eq!(picker.pick(), urls[1]);
    }
}
