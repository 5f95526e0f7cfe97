// The entry point of the web UI. User data is rendered only as text nodes, and the CSP also blocks injected content.

import { render } from "preact";
import { App } from "./app.tsx";

render(<App />, document.body);
