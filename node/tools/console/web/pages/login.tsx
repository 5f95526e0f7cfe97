// The page for an unauthenticated visitor: the login form, or a hint on where to find the token.

import type { Unauthorized } from "../../calls.ts";
import { logIn } from "../api.ts";
import { useAction } from "../hooks.ts";
import { Notice, submitHandler } from "../parts/layout.tsx";

export function Login({ denied, onDone }: { readonly denied: Unauthorized; readonly onDone: () => void }) {
  const action = useAction();
  return (
    <main class="alone">
      <form
        class="card stack"
        onSubmit={submitHandler((field) =>
          action.run(() => logIn(field("name"), field("password")).then(onDone)),
        )}
      >
        <h1 class="brand">
          <img src="icon.svg" alt="" width="26" height="26" />
          etcdlike console
        </h1>
        <p>{denied.error}</p>
        {denied.needs === "login" && (
          <>
            <label>
              User
              <input name="name" autocomplete="username" required />
            </label>
            <label>
              Password
              <input name="password" type="password" autocomplete="current-password" />
            </label>
            {action.error && <Notice tone="critical">{action.error}</Notice>}
            <button type="submit" class="primary" disabled={action.isBusy}>
              Log in
            </button>
          </>
        )}
      </form>
    </main>
  );
}
