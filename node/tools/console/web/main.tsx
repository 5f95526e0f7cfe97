// The console's page, which runs in the browser. It shows users' data only as text nodes, and its CSP forbids anything else.

import { render } from "preact";
import { App } from "./app.tsx";

render(<App />, document.body);
