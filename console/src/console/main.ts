// The entry point of the console's page.

import { mount } from "svelte";
import "../design/base.css";
import "../design/console.css";
import App from "./shell/App.svelte";

mount(App, { target: document.getElementById("page")! });
