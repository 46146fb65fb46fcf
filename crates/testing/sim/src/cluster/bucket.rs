//! A bucket that fails, is late, and lies.
//!
//! It also checks each deletion: the seconds that its sound objects can restore must not become fewer,
//! except beyond the retention.

use bytes::Bytes;
use parking_lot::Mutex;
use std::sync::Arc;
use tenet_backup::{Archive, Bucket, Keys, Listed, MemoryBucket};
use tenet_base::Rng as _;
use tenet_base::world::SplitMix64;

/// How a bucket behaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conduct {
    /// It works.
    Sound,
    /// Calls fail, singly or for seconds. One that has failed may have taken effect, or do so much later.
    Failing,
    /// It also drops or changes objects that it has acknowledged, and garbles reads.
    Lying,
}

#[derive(Debug)]
struct Mood {
    conduct: Conduct,
    rng: SplitMix64,
    now_ms: u64,
    down_until_ms: u64,
    /// Objects on their way, with the time of their arrival.
    late: Vec<(u64, String, Bytes)>,
}

#[derive(Debug)]
pub(super) struct SimBucket {
    /// What it serves, and those of the objects that are as they were written.
    pub(super) objects: Arc<MemoryBucket>,
    sound: Arc<MemoryBucket>,
    retention_s: i64,
    mood: Mutex<Mood>,
    pub(super) violations: Mutex<Vec<String>>,
}

impl SimBucket {
    pub(super) fn new(seed: u64, conduct: Conduct, retention_s: i64) -> SimBucket {
        SimBucket {
            objects: Arc::default(),
            sound: Arc::default(),
            retention_s,
            mood: Mutex::new(Mood {
                conduct,
                rng: SplitMix64::new(seed),
                now_ms: 0,
                down_until_ms: 0,
                late: Vec::new(),
            }),
            violations: Mutex::default(),
        }
    }

    pub(super) fn behave(&self) {
        self.mood.lock().conduct = Conduct::Sound;
    }

    pub(super) fn pass_time(&self, now_ms: u64) {
        let mut mood = self.mood.lock();
        mood.now_ms = now_ms;
        for (_, name, object) in mood.late.extract_if(.., |(due_ms, ..)| *due_ms <= now_ms) {
            self.store(&name, object);
        }
    }

    fn store(&self, name: &str, object: Bytes) {
        for bucket in [&self.objects, &self.sound] {
            bucket
                .0
                .lock()
                .entry(name.to_owned())
                .or_insert(object.clone());
        }
    }

    /// Fails, or returns a number below 100 that picks any other fault.
    fn draw(&self) -> Result<(Conduct, u64), String> {
        let mut mood = self.mood.lock();
        let (conduct, drawn) = (mood.conduct, mood.rng.below(100));
        if conduct == Conduct::Sound {
            return Ok((conduct, drawn));
        }
        if mood.rng.below(300) == 0 {
            mood.down_until_ms = mood.now_ms + mood.rng.below(15_000);
        }
        match mood.now_ms < mood.down_until_ms || mood.rng.below(30) == 0 {
            true => Err("the bucket is down".to_owned()),
            false => Ok((conduct, drawn)),
        }
    }

    fn flipped(&self, object: &[u8]) -> Bytes {
        let (mut object, mut mood) = (object.to_vec(), self.mood.lock());
        // Beyond the number of the format, or it would be taken for a newer one.
        let at = 9 + mood.rng.below(object.len() as u64 - 9) as usize;
        object[at] ^= 1 << mood.rng.below(8);
        object.into()
    }

    fn restorable_s(&self) -> i64 {
        let catalog = Archive::new(self.sound.clone(), Keys::default()).catalog();
        let spans = catalog.expect("memory does not fail").spans();
        spans
            .iter()
            .map(|span| span.to.second - span.from.second)
            .sum()
    }
}

impl Bucket for SimBucket {
    fn list(&self, after: &str) -> Result<Vec<Listed>, String> {
        self.draw()?;
        self.objects.list(after)
    }

    fn get(&self, name: &str) -> Result<Option<Bytes>, String> {
        match (self.draw()?, self.objects.get(name)?) {
            ((Conduct::Lying, 0..3), Some(object)) => Ok(Some(self.flipped(&object))),
            (_, object) => Ok(object),
        }
    }

    fn create(&self, name: &str, object: Bytes) -> Result<(), String> {
        match self.draw()? {
            (Conduct::Lying, 0..3) => return Ok(()),
            (Conduct::Lying, 3..6) => return self.objects.create(name, self.flipped(&object)),
            (Conduct::Failing | Conduct::Lying, 6..9) => self.store(name, object),
            (Conduct::Failing | Conduct::Lying, 9..12) => {
                let mut mood = self.mood.lock();
                let due_ms = mood.now_ms + mood.rng.below(30_000);
                mood.late.push((due_ms, name.to_owned(), object));
            }
            _ => {
                self.store(name, object);
                return Ok(());
            }
        }
        Err("the bucket does not answer".to_owned())
    }

    fn delete(&self, names: &[String]) -> Result<(), String> {
        let (conduct, drawn) = self.draw()?;
        let is_cut = conduct != Conduct::Sound && drawn < 10;
        let names = &names[..if is_cut { names.len() / 2 } else { names.len() }];
        let before_s = self.restorable_s();
        self.objects.delete(names)?;
        self.sound.delete(names)?;
        if self.restorable_s() < before_s.min(self.retention_s) {
            let after_s = self.restorable_s();
            let words = format!("{before_s} s were restorable, but {after_s} s without {names:?}");
            self.violations.lock().push(words);
        }
        (!is_cut).ok_or("the bucket does not answer".to_owned())
    }
}
