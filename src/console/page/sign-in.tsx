/** @jsxImportSource preact */

import { useState } from "preact/hooks";
import { cluster } from "./client/cluster.ts";
import type { SignedOut } from "./client/session.ts";
import { Icon } from "./ui/icons.tsx";

interface Props extends SignedOut {
  onSignIn(token: string): Promise<void>;
}

export function SignIn({ onSignIn, problem: refusal, isLocal, isWaiting }: Props) {
  const [value, setValue] = useState("");
  const [busy, setBusy] = useState(false);
  // A browser cannot put such a character in a header.
  const [foreign] = /[^ -~]/u.exec(value.trim()) ?? [];
  const problem = foreign
    ? `A token cannot contain “${foreign}”. It may have been shortened: copy all of it again.`
    : refusal;
  const submit = async (event: Event) => {
    event.preventDefault();
    if (foreign) return;
    setBusy(true);
    await onSignIn(value.trim());
    setBusy(false);
  };
  return (
    <main class="sign-in card">
      <h1 class="brand">
        <Icon name="logo" />
        kubun
      </h1>
      <p>
        Cluster <strong>{cluster.name}</strong>
      </p>
      {problem && (
        <p id="problem" role="alert">
          {problem}
        </p>
      )}
      {isWaiting ? null : isLocal ? (
        <p>
          To sign in, press Enter in the terminal where <code>kubun console</code> is running, and
          open the link that it prints.
        </p>
      ) : (
        <>
          <p>This command opens the console signed in with your kubeconfig:</p>
          <pre>kubun console</pre>
          <form onSubmit={submit}>
            <label for="token">Or enter a bearer token</label>
            <input
              id="token"
              type="password"
              autocomplete="off"
              spellcheck={false}
              required
              value={value}
              aria-describedby={problem ? "problem" : undefined}
              onInput={(event) => setValue(event.currentTarget.value)}
            />
            <button type="submit" class="main" disabled={busy}>
              Sign in
            </button>
          </form>
          <small>
            The token is kept until this tab closes. You see what its RBAC permissions allow.
          </small>
        </>
      )}
    </main>
  );
}
