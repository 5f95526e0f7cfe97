// The entry point of the web UI. It renders user data only as text nodes, and its CSP forbids anything else.

import { render } from "preact";
import { App } from "./app.tsx";

render(<App />, document.body);
