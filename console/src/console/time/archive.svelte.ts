// What pages know about reads from the archive.

import { resource } from "../shell/resource.svelte.ts";
import { isDropped } from "./archive.ts";
import { readTimeline } from "./timeline.ts";

/** Tells whether a revision is read from the archive. That is false until the member has answered. */
export function useIsArchived(revision: () => string): () => boolean {
  const timeline = resource(async (signal) => (revision() ? readTimeline(signal) : undefined));
  const isArchived = $derived(timeline.value?.archived ? isDropped(timeline.value, revision()) : false);
  return () => isArchived;
}
