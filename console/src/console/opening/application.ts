// The shell with its start page, and their styles.

import { mount } from "svelte";
import "../../design/base.css";
import "../../design/console.css";
import App from "../shell/App.svelte";

export const start = (target: HTMLElement) => mount(App, { target });
