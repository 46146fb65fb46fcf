//! Gathers what the survivors have: from running processes, data directories and reports.

use super::options::Options;
use std::path::Path;
use std::sync::Arc;
use tenet_datadir::{Check, InspectError, Inspection, Part, inspect};
use tenet_disk::{RealDisk, Roots};
use tenet_member::Identity;
use tenet_member::repair::files::is_marked;
use tenet_member::repair::recovery::fence_of;
use tenet_member::repair::{LogStanding, Stage, Standing};
use tenet_state::Member;

/// Where a survivor is.
pub(super) enum Place {
    Running,
    Directory(Roots),
    /// On another machine, stopped.
    Report,
}

/// All survivors, with their places in the same order.
#[derive(Default)]
pub(super) struct Survivors {
    pub standings: Vec<Standing>,
    pub places: Vec<Place>,
    /// The URLs without an answer, with the reasons.
    pub silent: Vec<(String, String)>,
}

impl Survivors {
    /// # Errors
    /// If a survivor that was named cannot be read: it may be the best.
    pub(super) async fn gather(options: &Options) -> Result<Survivors, String> {
        let mut found = Survivors::default();
        for roots in &options.directories {
            found.add_directory(roots).map_err(|error| match error {
                InspectError::InUse { path, .. } => {
                    format!(
                        "a member runs in {}: name its peer URL instead",
                        path.display()
                    )
                }
                other => other.to_string(),
            })?;
        }
        if let Some(roots) = options
            .own_directory
            .as_ref()
            .filter(|roots| roots.data_dir.exists())
        {
            match found.add_directory(roots) {
                Ok(()) | Err(InspectError::InUse { .. } | InspectError::NoMember { .. }) => {}
                Err(error) => return Err(error.to_string()),
            }
        }
        for path in &options.reports {
            found.add(standing_of(read_report(path)?, path), Place::Report);
        }
        let listed = found
            .standings
            .iter()
            .flat_map(|one| &one.members)
            .flat_map(|one| &one.peer_urls);
        let urls = options
            .urls
            .iter()
            .chain(&options.known_urls)
            .chain(listed)
            .cloned()
            .collect();
        let heard = tenet_node::survey(&options.client, urls, &[]).await;
        if let Some((url, why)) = heard
            .silent
            .iter()
            .find(|(url, _)| options.urls.contains(url))
        {
            return Err(format!(
                "{url} does not answer: {why}. Give the peer URL of a running member, and its peer \
                 certificate if it needs one"
            ));
        }
        found.silent = heard.silent;
        heard
            .standings
            .into_iter()
            .for_each(|one| found.add(one, Place::Running));
        Ok(found)
    }

    /// Adds a survivor. What is found later replaces a report, which may be old.
    fn add(&mut self, standing: Standing, place: Place) {
        let has_id = standing.id().is_some_and(|id| !id.is_zero());
        let same = self
            .standings
            .iter()
            .position(|one| has_id && one.identity == standing.identity);
        match same {
            Some(_) if matches!(place, Place::Report) => {}
            Some(at) => (self.standings[at], self.places[at]) = (standing, place),
            None => {
                self.standings.push(standing);
                self.places.push(place);
            }
        }
    }

    fn add_directory(&mut self, roots: &Roots) -> Result<(), InspectError> {
        let mut standing = standing_of(inspect(roots, Check::Full)?, &roots.data_dir);
        if is_marked(&RealDisk::new(roots.clone(), Arc::default(), false))? {
            standing.stage = Stage::Repairing;
        }
        self.add(standing, Place::Directory(roots.clone()));
        Ok(())
    }

    /// The survivor with these ids, which must be one.
    pub(super) fn find(&self, identity: Identity) -> (&Standing, &Place) {
        let mut all = self.standings.iter().zip(&self.places);
        all.find(|(one, _)| one.identity == Some(identity))
            .expect("it was chosen among them")
    }

    /// The leader, if an earlier run has recovered the cluster.
    pub(super) fn recovered_leader(&self) -> Option<&Standing> {
        self.standings
            .iter()
            .filter(|one| one.is_leader())
            .find(|one| is_recovered(one))
    }

    pub(super) fn running_names(&self) -> Vec<String> {
        let all = self.standings.iter().zip(&self.places);
        all.filter(|(_, place)| matches!(place, Place::Running))
            .map(|(one, _)| one.name.clone())
            .collect()
    }
}

/// Whether its cluster has ever been recovered.
pub(super) fn is_recovered(one: &Standing) -> bool {
    one.removed
        .iter()
        .any(|id| one.removed.contains(&fence_of(*id)))
}

fn read_report(path: &Path) -> Result<Inspection, String> {
    let text = std::fs::read_to_string(path).map_err(|error| error.to_string());
    let read = |text: String| {
        serde_json::from_str(text.trim_start_matches('\u{feff}')).map_err(|error| error.to_string())
    };
    text.and_then(read).map_err(|error| {
        format!(
            "{} is not the output of \"tenet util inspect -w json\" in UTF-8: {error}. A configuration \
             file goes after --config-file",
            path.display()
        )
    })
}

/// A directory with damage is no candidate: its recovery would fail half way.
fn standing_of(found: Inspection, source: &Path) -> Standing {
    let is_sound = found
        .damage
        .iter()
        .all(|damage| damage.part == Part::Optional);
    let members = found.members.into_iter().map(|member| Member {
        id: member.id,
        peer_urls: member.peer_urls,
        is_learner: member.is_learner,
        name: member.name,
        client_urls: member.client_urls,
    });
    let log = found.log.map(|log| LogStanding {
        term: log.term,
        last: (log.last_term, log.last_index),
        ..LogStanding::default()
    });
    Standing {
        source: source.display().to_string(),
        stage: if is_sound {
            Stage::Stopped
        } else {
            Stage::Repairing
        },
        name: found.name,
        peer_urls: found.peer_urls,
        identity: found.ids.map(|ids| Identity {
            cluster: ids.cluster,
            member: ids.member,
        }),
        log: log.unwrap_or_default(),
        revision: found
            .replayed
            .map(|replayed| replayed.last_revision)
            .unwrap_or_default(),
        members: members.collect(),
        ..Standing::default()
    }
}
