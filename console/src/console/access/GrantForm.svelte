<!-- Gives a role a permission, which is spelled out before it is sent. -->
<script lang="ts">
  import Choice from "../../design/Choice.svelte";
  import { parse, prefixEnd, toWire } from "../api/bytes.ts";
  import { change } from "../api/client.ts";
  import Form from "../ui/Form.svelte";
  import { checkRole } from "./conflict.ts";
  import type { Directory } from "./directory.ts";
  import { describeActions, describeKeys, toGrant, type Permission } from "./rights.ts";

  interface Props {
    role: string;
    seen: Directory;
    open: boolean;
    changed: () => void;
  }
  let { role, seen, open = $bindable(), changed }: Props = $props();

  const TYPES = [
    { value: "READ", text: "Read" },
    { value: "WRITE", text: "Write" },
    { value: "READWRITE", text: "Read and write" },
  ] as const;
  const SCOPES = ["Prefix", "Key", "Range"].map((text) => ({ value: text, text }));

  let permType = $state<Required<Permission>["permType"]>("READ");
  let scope = $state("Prefix");
  let from = $state("");
  let to = $state("");
  const end = $derived({ Prefix: prefixEnd(parse(from)), Range: parse(to) || "\0" }[scope] ?? "");
  const perm = $derived({ permType, key: toWire(parse(from) || "\0"), range_end: toWire(end) });

  async function grant() {
    if (scope === "Range" && to && end <= parse(from))
      throw new Error("The range is empty. Give an end that sorts after its first key.");
    const request = { name: role, perm };
    await checkRole(role, seen);
    await change("auth/role/grant", request);
  }
</script>

<Form title="Grant to {role}" action="Grant" bind:open submit={() => grant().finally(changed)}>
  <div class="row apart">
    <Choice label="Actions" options={TYPES} value={permType} choose={(value) => (permType = value)} />
    <Choice label="Scope" options={SCOPES} value={scope} choose={(value) => (scope = value)} />
  </div>
  <label class="labelled">
    {scope === "Range" ? "From" : scope}
    <input class="field mono" required={scope === "Key"} bind:value={from} />
  </label>
  {#if scope === "Range"}<label class="labelled">
      To before <input class="field mono" bind:value={to} />
    </label>{/if}
  <p>
    Users with this role may then <strong>
      {describeActions(toGrant(perm))}
      {describeKeys(toGrant(perm))}
    </strong>.
  </p>
</Form>
