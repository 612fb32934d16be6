/** Starts the dashboard: signs in with the link's code, runs discovery, and shows the URL's view. */
import { render } from 'preact';
import { signedIn } from './client/call.ts';
import { protectDraft } from './client/draft.ts';
import { failOverIfLost } from './client/failover.ts';
import { readKinds } from './client/kinds.ts';
import { codeInAddress, handedTasks, readSession, signIn } from './client/session.ts';
import { reportUnfinished } from './client/tasks.ts';
import { currentRoute, go, interceptLinks } from './router.ts';
import { Frame } from './views/frame.tsx';
import { SignIn } from './views/sign-in.tsx';

const renewalMs = 10 * 60_000;
const pulseMs = 2_000;

function Page() {
  if (signedIn.value === undefined) return <p class="note">Connecting …</p>;
  return signedIn.value ? <Frame /> : <SignIn />;
}

async function start(): Promise<void> {
  // With an already used link, the browser may still be signed in.
  if (codeInAddress !== undefined) {
    const reportTasks = () => reportUnfinished(handedTasks);
    await signIn({ code: codeInAddress }).then(reportTasks, () => undefined);
  }
  await readSession();
}

protectDraft();
document.addEventListener('click', interceptLinks);
document.addEventListener('keydown', (event) => {
  const isTyping = (event.target as Element).matches('input, textarea, select, [contenteditable]');
  if (event.key !== '/' || isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
  event.preventDefault();
  document.querySelector<HTMLInputElement>('#search')?.focus();
});
signedIn.subscribe((isIn) => {
  if (isIn) void readKinds();
});
setInterval(() => signedIn.value && void readSession().catch(() => undefined), renewalMs);
setInterval(() => document.hidden || void failOverIfLost('always'), pulseMs);

render(<Page />, document.body);
start().catch(() => {
  // No server responds; the browser's own message would be less helpful.
  render(
    <p class="note" role="alert">
      This node is not responding. <a href={location.pathname}>Try again</a>
    </p>,
    document.body,
  );
});

// `/ui` itself is the first page.
if (currentRoute.value.path[0] === 'index.html') go('/ui/', { replace: true });
