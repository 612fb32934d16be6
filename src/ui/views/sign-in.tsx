import { useState } from 'preact/hooks';
import { isUnauthorized, rejection } from '../client/call.ts';
import { usePolled } from '../client/polling.ts';
import { refusal, signIn } from '../client/session.ts';

export function SignIn() {
  const [failure, setFailure] = useState(refusal ?? rejection.peek());
  const { answer } = usePolled<{ hasProvider: boolean }>('/ui/ways');
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const token = String(new FormData(event.target as HTMLFormElement).get('token'));
    setFailure(undefined);
    await signIn({ token }).catch((error: Error) =>
      setFailure(isUnauthorized(error) ? (rejection.peek() ?? 'This token is not valid, or has expired.') : error.message),
    );
  };
  return (
    <main class="sign-in">
      <h1>Kontiki</h1>
      <p>
        On a cluster node, or wherever you have a kubeconfig, run <code>kontiki ui</code>. It opens a link that signs you in.
      </p>
      {answer?.hasProvider && (
        <p>
          <a class="button" href="/ui/openid" target="_self">
            Sign in with OIDC (single sign-on)
          </a>
        </p>
      )}
      <form onSubmit={submit}>
        <label>
          Or paste a token, for example from <code>kubectl create token NAME</code>
          <input name="token" type="password" autocomplete="off" required />
        </label>
        <button type="submit">Sign in</button>
        {failure && <p role="alert">{failure}</p>}
      </form>
    </main>
  );
}
