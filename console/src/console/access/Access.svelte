<!-- Users and roles, and what each user may do. -->
<script lang="ts">
  import { resource } from "../shell/resource.svelte.ts";
  import { etcdctl, session } from "../shell/session.svelte.ts";
  import CommandLine from "../ui/CommandLine.svelte";
  import Frame from "../ui/Frame.svelte";
  import Problem from "../ui/Problem.svelte";
  import { readDirectory } from "./directory.ts";
  import { ROOT } from "./rights.ts";
  import Roles from "./Roles.svelte";
  import Users from "./Users.svelte";
  import WhatMay from "./WhatMay.svelte";

  const directory = resource((signal) => {
    void session.grants;
    return readDirectory(signal);
  });
  const hasRoot = $derived(directory.value?.users.some(({ name }) => name === ROOT));
</script>

<Frame title="Access">
  <Problem error={directory.error} retry={directory.reload} />
  {#if directory.value}
    {#if !session.authEnabled}
      <section class="card stack">
        <p>
          <strong class="warn">Authentication is off:</strong> whoever reaches the cluster may do everything. Once
          each client has a user, turn it on:
        </p>
        <CommandLine
          command={[...(hasRoot ? [] : ["user add root"]), "auth enable"].map(etcdctl).join(" &&\n")}
        />
      </section>
    {/if}
    {#if directory.value.users.length}<WhatMay {...directory.value} />{/if}
    {#if session.isRoot}
      <div class="beside">
        <Users {...directory.value} changed={directory.reload} />
        <Roles {...directory.value} changed={directory.reload} />
      </div>
    {/if}
  {:else if directory.loading}
    <p class="soft" aria-busy="true">Reading users and roles…</p>
  {/if}
</Frame>
