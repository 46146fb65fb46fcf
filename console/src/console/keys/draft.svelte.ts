// Edits that are not saved yet. They outlast their dialog and their page, until saved or discarded.

import { fromWire, parse, show, type Bytes } from "../api/bytes.ts";
import type { KeyValue } from "../api/messages.ts";
import { COLLISIONS_MAX, MERGE_LINES_MAX } from "../limits.ts";
import { count, plural } from "../ui/format.ts";
import { formOf } from "../values/editing.ts";
import { withEndsOf, withoutReturns } from "../values/line-ends.ts";
import { isCollision, merge, resolve, type Choice, type Region } from "../values/merge.ts";
import { save } from "./store.ts";

export class Draft {
  readonly isNew: boolean;
  /** The address of the view in which it was begun. */
  readonly origin = location.hash;
  name = $state("");
  /** What the editor shows. */
  text = $state("");
  form = $state.raw(formOf(""));
  /** What the draft is based on, and what a save is guarded by. */
  seen = $state.raw<KeyValue | null>(null);
  isMerged = $state(false);
  /** A merge with collisions, which stands for the text until each has its choice. */
  regions = $state.raw<Region[]>();
  choices = $state<(Choice | undefined)[]>([]);
  /** The text with its line ends, as it came into the editor. */
  #original = "";
  /** The values of saves without an answer, each of which may have happened. */
  #unanswered: { key: Bytes; value: Bytes }[] = [];

  readonly base = $derived(withoutReturns(this.form.toText(fromWire(this.seen?.value))));
  readonly isChanged = $derived(this.isMerged || this.text !== this.base);
  readonly undecided = $derived(this.choices.filter((choice) => !choice).length);

  constructor(key: Bytes, current: KeyValue | null) {
    [this.name, this.seen, this.isNew] = [show(key), current, !current];
    this.form = formOf(fromWire(current?.value));
    this.#load(this.form.toText(fromWire(current?.value)));
  }

  /** Puts the merge into the editor, once each collision has its choice. */
  settle() {
    if (this.regions) this.#load(resolve(this.regions, this.choices as Choice[]));
  }

  /** Saves the draft. If someone else was quicker, it merges both edits instead, and throws. */
  async save(): Promise<void> {
    this.settle();
    const sent = { key: parse(this.name), value: this.form.toBytes(withEndsOf(this.#original, this.text)) };
    this.#unanswered.push(sent);
    const { succeeded, theirs } = await save(sent.key, sent.value, this.seen);
    this.#unanswered.pop();
    if (succeeded) return;
    const isAt = ({ key, value }: typeof sent) => key === sent.key && value === fromWire(theirs?.value);
    const isOwn = theirs && this.#unanswered.some(isAt);
    if (theirs && isAt(sent) && (isOwn || !this.isNew)) return;
    if (!isOwn) throw new Error(`Not saved: ${this.#rebase(sent.value, theirs)}`);
    [this.seen, this.#unanswered] = [theirs, []];
    return this.save();
  }

  /** Bases the draft on what someone else has written. Returns what to tell about it. */
  #rebase(mine: Bytes, theirs: KeyValue | null): string {
    if (this.isNew) return "this key exists. Choose another name, or open the key and edit it.";
    const [before, now] = [fromWire(this.seen?.value), fromWire(theirs?.value)];
    [this.seen, this.isMerged] = [theirs, true];
    if (!theirs) return "someone else has deleted this key. Save again to create it anew.";
    const { toText } = (this.form = formOf(before, mine, now));
    const { regions, isWhole } = merge(toText(mine), toText(before), toText(now));
    [this.regions, this.choices] = [regions, regions.filter(isCollision).map(() => undefined)];
    const cause = `someone else wrote revision ${theirs.mod_revision} meanwhile.`;
    if (isWhole)
      return `${cause} Values are not merged above ${count(MERGE_LINES_MAX)} lines or ${COLLISIONS_MAX} collisions: choose one, and edit it.`;
    if (this.undecided)
      return `${cause} Your changes collide in ${plural(this.undecided, "place")}: choose what stays. The rest is merged.`;
    this.settle();
    return `${cause} Both changes are merged above: check the result, and save again.`;
  }

  #load(text: string) {
    [this.#original, this.text, this.regions, this.choices] = [text, withoutReturns(text), undefined, []];
  }
}

class Drafts {
  /** The one in the dialog. */
  open = $state.raw<Draft>();
  /** Those with changes whose dialog was closed. */
  kept = $state.raw<Draft[]>([]);
  /** Rises with each save, so that views read again. */
  saves = $state(0);

  /** Opens the dialog, with the unsaved draft of this key if there is one. */
  begin(key: Bytes, current: KeyValue | null) {
    const kept = this.kept.find(({ isNew, name }) => (current ? !isNew && name === show(key) : isNew));
    this.open = kept ?? new Draft(key, current);
  }

  close() {
    const draft = this.open;
    if (!draft) return;
    this.discard(draft);
    if (draft.isChanged) this.kept = [...this.kept, draft];
  }

  discard(draft: Draft) {
    this.kept = this.kept.filter((other) => other !== draft);
    if (this.open === draft) this.open = undefined;
  }

  get isAnyUnsaved(): boolean {
    return this.kept.length > 0 || Boolean(this.open?.isChanged);
  }
}

export const drafts = new Drafts();
