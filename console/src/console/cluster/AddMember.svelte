<!-- Adds a member, always as a learner. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import { change } from "../api/client.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { mayChange } from "../shell/dialogs.svelte.ts";
  import Change from "../ui/Change.svelte";
  import Form from "../ui/Form.svelte";
  import type { Listed, Member } from "./overview.ts";
  import { checkName, identities, memberUrl } from "./start.ts";

  let { members, onadded }: { members: Member[]; onadded: (id: string) => void } = $props();
  let open = $state(false);
  let name = $state("");
  let peerUrl = $state("");
  let clientUrl = $state("");

  useCommands(() => [{ title: "Add a member", key: "n", run: async () => (open = await mayChange()) }]);

  async function add() {
    checkName(name, members);
    const identity = { name, clientUrl: memberUrl(clientUrl) };
    const request = { peerURLs: [memberUrl(peerUrl)], isLearner: true };
    const { member } = await change<{ member: Listed }>("cluster/member/add", request);
    identities.set(member.ID, identity);
    onadded(member.ID);
  }
</script>

<Change onclick={() => (open = true)}><Icon name="plus" />Add a member</Change>
<Form title="Add a member" action="Add as learner" bind:open submit={add}>
  <p>It joins as a learner, without a vote, so a wrong address cannot cost the quorum.</p>
  <label class="labelled">
    Name <input class="field" required bind:value={name} />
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
