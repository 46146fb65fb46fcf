//! Size statistics of an index.

use super::{Child, Inner, Node, Tree};

/// Size statistics of an index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IndexStats {
    /// The number of live keys.
    pub live_keys: u64,
    /// The number of entries, one for each revision of a key.
    pub entries: u64,
    /// The number of leaves.
    pub leaves: u64,
    /// The number of inner nodes.
    pub inner_nodes: u64,
    /// The number of levels, including the leaves.
    pub depth: u64,
    /// Bytes of memory requested for all nodes.
    pub bytes: u64,
}

/// The two counters in front of what an `Arc` holds.
const ARC_BYTES: usize = 16;

impl Tree {
    /// Visits every node.
    pub(crate) fn stats(&self) -> IndexStats {
        let mut stats = IndexStats {
            live_keys: self.live(),
            entries: self.entries(),
            ..IndexStats::default()
        };
        add(&self.root, &mut stats, 1);
        stats
    }
}

fn add(child: &Child, stats: &mut IndexStats, depth: u64) {
    match &child.node {
        Node::Leaf(leaf) => {
            stats.leaves += 1;
            stats.depth = stats.depth.max(depth);
            stats.bytes += leaf.heap_bytes() as u64;
        }
        Node::Inner(inner) => {
            stats.inner_nodes += 1;
            stats.bytes += (size_of::<Inner>() + inner.heap_bytes() + 3 * ARC_BYTES) as u64;
            for child in &inner.children {
                add(child, stats, depth + 1);
            }
        }
    }
}
