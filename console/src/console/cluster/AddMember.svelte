<!-- Adds a member, always as a learner, and shows the line that starts it. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import Sheet from "../../design/Sheet.svelte";
  import { fromText, shellWord } from "../api/bytes.ts";
  import { call } from "../api/client.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { mayChange } from "../shell/dialogs.svelte.ts";
  import Change from "../ui/Change.svelte";
  import CommandLine from "../ui/CommandLine.svelte";
  import Form from "../ui/Form.svelte";
  import { hexId } from "../ui/format.ts";
  import type { Listed, Member } from "./overview.ts";

  let { members, changed }: { members: Member[]; changed: () => void } = $props();
  let open = $state(false);
  let name = $state("");
  let peerUrl = $state("");
  let clientUrl = $state("");
  let command = $state("");

  useCommands(() => [{ title: "Add a member", key: "n", run: async () => (open = await mayChange()) }]);

  /** A member listens on addresses, not on names. */
  const listening = (url: string) => url.replace(/\/\/(?![\d.]+:|localhost:)[\w.-]+:/, "//0.0.0.0:");

  async function add() {
    if (members.some((member) => member.name === name))
      throw new Error(`There is a member ${name} already. Choose another name.`);
    const added = await call<{ member: Listed; members: Listed[] }>("cluster/member/add", {
      peerURLs: [peerUrl],
      isLearner: true,
    });
    const nameOf = (member: Listed) =>
      member.ID === added.member.ID ? name : (member.name ?? hexId(member.ID));
    const flags = {
      name,
      "listen-peer-urls": listening(peerUrl),
      "initial-advertise-peer-urls": peerUrl,
      "listen-client-urls": listening(clientUrl),
      "advertise-client-urls": clientUrl,
      "initial-cluster": added.members
        .flatMap((member) => member.peerURLs.map((url) => `${nameOf(member)}=${url}`))
        .join(),
      "initial-cluster-state": "existing",
    };
    command = [
      "tenet",
      ...Object.entries(flags).map(([flag, value]) => `--${flag}=${shellWord(fromText(value))}`),
    ].join(" \\\n  ");
    changed();
  }
</script>

<Change onclick={() => (open = true)}><Icon name="plus" />Add a member</Change>
<Form title="Add a member" action="Add as learner" bind:open submit={add}>
  <p>It joins as a learner, without a vote, so a wrong address cannot cost the quorum.</p>
  <label class="labelled">
    Name <input
      class="field"
      required
      pattern="[^,= ]+"
      title="No comma, equals sign or space"
      bind:value={name}
    />
  </label>
  <label class="labelled">
    Peer URL <input
      class="field"
      type="url"
      required
      placeholder="http://10.0.0.4:2380"
      bind:value={peerUrl}
    />
  </label>
  <label class="labelled">
    Client URL <input
      class="field"
      type="url"
      required
      placeholder="http://10.0.0.4:2379"
      bind:value={clientUrl}
    />
  </label>
</Form>
<Sheet title="Now start {name}" bind:open={() => command !== "" && !open, () => (command = "")}>
  <div class="stack">
    <p>
      Run this on its machine, with the flags for TLS that the others have. Promote it once it has caught up.
    </p>
    <CommandLine {command} />
  </div>
</Sheet>
