//! Counts how often a virtual machine hands free memory back to its host.
//!
//! With the free page reporting of virtio's balloon, the disk may stand still during a report, and that
//! does not count as [steal](super::steal). Windows are told apart by this count, never by their result.

use std::time::Duration;

use serde_json::Value;

use super::watched::forget_files;
use crate::Failure;

/// The kernel makes reports every two seconds while it has any left, but may begin ten seconds late.
const CALM_AFTER: Duration = Duration::from_secs(12);
/// How often that is waited for. A machine that never calms down is measured as it is.
const WAITS_MAX: usize = 8;

/// The reports so far; none on a machine without such a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Reports(u64);

impl Reports {
    pub(super) fn now() -> Reports {
        Reports::parse(&std::fs::read_to_string("/proc/interrupts").unwrap_or_default())
    }

    /// The host answers each report with an interrupt. A line has a count for each core.
    fn parse(interrupts: &str) -> Reports {
        let lines = interrupts.lines();
        let lines = lines.filter(|line| line.ends_with("-reporting_vq"));
        let counts = lines.flat_map(|line| {
            let words = line.split_whitespace().skip(1);
            words.map_while(|word| word.parse::<u64>().ok())
        });
        Reports(counts.sum())
    }

    /// Adds the number of those since then to the result of a window.
    pub(super) fn note_in(self, window: &mut Value) {
        window["findings"]["free_page_reports"] = Reports::now().0.saturating_sub(self.0).into();
    }
}

/// Empties the page cache, and waits for the reports that follow from that.
pub(super) fn forget_files_calmly() -> Result<(), Failure> {
    forget_files()?;
    compact_memory();
    wait_for_calm();
    Ok(())
}

/// Asks the kernel to compact memory now.
///
/// Only whole blocks of 2 MiB are reported. Those in which a single page is still used would follow
/// by the gigabyte whenever the kernel compacts memory by itself.
fn compact_memory() {
    // A kernel without the file does not compact later either.
    let _ = std::fs::write("/proc/sys/vm/compact_memory", "1");
}

/// Waits until the memory that is free now has been handed back.
pub(super) fn wait_for_calm() {
    for _ in 0..WAITS_MAX {
        let before = Reports::now();
        std::thread::sleep(CALM_AFTER);
        if Reports::now() == before {
            return;
        }
    }
}

/// Whether no report was made in a window.
pub(super) fn is_calm(window: &Value) -> bool {
    window["findings"]["free_page_reports"] == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_interrupts_of_the_reporting_queue_count_on_all_cores() {
        let others = "     CPU0 CPU1\n 31:  0  111  PCI-MSIX 3-edge  virtio0-stats\n";
        let reporting = " 32:  340  2  ITS-MSI 4 Edge  virtio0-reporting_vq\n";
        assert_eq!(Reports::parse(others), Reports(0));
        assert_eq!(Reports::parse(&[others, reporting].concat()), Reports(342));
    }
}
