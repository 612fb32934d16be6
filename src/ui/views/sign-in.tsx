import { useState } from 'preact/hooks';
import { draft } from '../client/draft.ts';
import { signIn } from '../client/heartbeat.ts';
import { usePolled } from '../client/polling.ts';
import { detailOf, signedOut } from '../client/session.ts';

export function SignIn() {
  const [failure, setFailure] = useState<string>();
  const { reason, isUnconfirmed } = signedOut.value ?? {};
  const { result } = usePolled<{ hasProvider: boolean }>('/ui/ways');
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const token = String(new FormData(event.target as HTMLFormElement).get('token'));
    setFailure(undefined);
    await signIn(token).catch((error) => setFailure(detailOf(error) ?? 'This token is not valid, or has expired.'));
  };
  return (
    <main class="sign-in">
      <h1>Kontiki</h1>
      {reason && !failure && <p role="alert">{reason}</p>}
      {isUnconfirmed && (
        <p role="alert">
          This browser is signed out, but the cluster could not be told: the session is still valid there. Keep this tab open to
          end it once the cluster is back, or run <code>kontiki ui --sign-out</code> then.
        </p>
      )}
      {draft.value && (
        <p role="status">Your unsaved text is kept. Sign in as the same user, here or in another tab, to continue with it.</p>
      )}
      <p>
        On a cluster node, or wherever you have a kubeconfig, run <code>kontiki ui</code>. It opens a link that signs you in.
      </p>
      {result?.hasProvider && (
        <p>
          <a class="button" href="/ui/openid" target={draft.value ? '_blank' : '_self'}>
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
