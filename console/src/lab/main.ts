// The entry point of the Raft lab's page.
//
// The server turns an input (members, seed, timed actions) into a trace, and `run.ts` folds the
// trace into the state at every moment. An action of the user changes the input and runs it again
// (`lab.svelte.ts`). So the past can be changed, and the whole lab fits into a link (`link.ts`).

import { mount } from "svelte";
import "../design/base.css";
import App from "./view/App.svelte";

mount(App, { target: document.getElementById("page")! });
