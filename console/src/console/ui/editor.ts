// Sets up CodeMirror. It lives in a shadow root, where it adopts its style sheets: in the document it
// would add a <style> element, which the content policy forbids.

import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { json } from "@codemirror/lang-json";
import { yaml } from "@codemirror/lang-yaml";
import { HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { unifiedMergeView } from "@codemirror/merge";
import { searchKeymap } from "@codemirror/search";
import { EditorState } from "@codemirror/state";
import { EditorView, highlightSpecialChars, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { withoutReturns } from "../values/line-ends.ts";

export interface Options {
  label: string;
  language: "json" | "yaml" | "text";
  readonly: boolean;
  original: string | undefined;
}

export function createEditor(
  host: HTMLElement,
  doc: string,
  options: Options,
  changed: (text: string) => void,
): EditorView {
  const { label, language, readonly, original } = options;
  const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
  // Carriage returns stay characters, so that saving changes no byte that was not edited.
  const separator = EditorState.lineSeparator.of("\n");
  const extensions = [
    separator,
    theme,
    syntaxHighlighting(colours),
    lineNumbers(),
    highlightSpecialChars(),
    history(),
    readonly ? [] : typingOver,
    EditorView.clipboardInputFilter.of(withoutReturns),
    keymap.of([...defaultKeymap, ...historyKeymap, ...searchKeymap]),
    EditorView.lineWrapping,
    EditorState.readOnly.of(readonly),
    EditorView.contentAttributes.of({
      "aria-label": label,
      tabindex: "0",
      inputmode: readonly ? "none" : "text",
    }),
    EditorView.updateListener.of((update) => update.docChanged && changed(update.state.doc.toString())),
    language === "text" ? [] : { json, yaml }[language](),
    original === undefined
      ? []
      : unifiedMergeView({
          original: EditorState.create({ doc: original, extensions: separator }).doc,
          mergeControls: false,
          collapseUnchanged: { margin: 4, minSize: 8 },
        }),
  ];
  return new EditorView({ doc, extensions, root, parent: root });
}

// When Chromium replaces a selection itself, it keeps the colour in an inline style, which the content
// policy blocks and reports.
const typingOver = EditorView.domEventHandlers({
  beforeinput: ({ inputType, data }, view) =>
    inputType === "insertText" && data !== null && replaceSelection(view, data),
  compositionstart: (_, view) => void replaceSelection(view, ""),
});

/** Returns whether any text was selected. */
function replaceSelection(view: EditorView, text: string): boolean {
  if (view.state.selection.main.empty) return false;
  view.dispatch(view.state.replaceSelection(text), { userEvent: "input.type", scrollIntoView: true });
  return true;
}

const colours = HighlightStyle.define([
  { tag: tags.propertyName, color: "var(--accent)" },
  { tag: tags.string, color: "var(--good)" },
  { tag: [tags.number, tags.bool, tags.null], color: "var(--warn)" },
  { tag: [tags.comment, tags.punctuation], color: "var(--ink-soft)" },
]);

const tint = (colour: string, percent: number) => ({
  background: `color-mix(in srgb, var(${colour}) ${percent}%, var(--surface))`,
});

const theme = EditorView.theme({
  "&": { flex: "1", minHeight: "0", fontSize: "var(--small)" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "var(--mono)", lineHeight: "1.6", overflow: "auto", flex: "1" },
  ".cm-content": { caretColor: "var(--ink)" },
  ".cm-gutters": { background: "var(--surface)", color: "var(--ink-soft)", border: "none" },
  ".cm-panels, .cm-textfield, .cm-button": { background: "var(--paper)", color: "var(--ink)" },
  ".cm-specialChar": { color: "var(--broken)" },
  ".cm-collapsedLines": { background: "var(--paper)", color: "var(--ink-soft)" },
  // Few fonts have the ornament that stands there.
  ".cm-collapsedLines::before, .cm-collapsedLines::after": { display: "none" },
  "&.cm-merge-b .cm-changedLine": tint("--good", 9),
  "&.cm-merge-b .cm-changedText": { ...tint("--good", 17), fontWeight: "700" },
  ".cm-deletedChunk": tint("--broken", 8),
  "&.cm-merge-b .cm-deletedChunk .cm-deletedText": {
    ...tint("--broken", 16),
    color: "var(--ink)",
    textDecoration: "line-through",
  },
});
