/** Starts the dashboard: shows the URL's view to a user who is signed in. */
import { render } from 'preact';
import { protectDraft } from './client/draft.ts';
import { startHeartbeat } from './client/heartbeat.ts';
import { currentUser, signedOut } from './client/session.ts';
import { currentRoute, go, interceptLinks } from './router.ts';
import { Frame } from './views/frame.tsx';
import { OutageNotice } from './views/outage-notice.tsx';
import { SignIn } from './views/sign-in.tsx';

function Page() {
  const name = currentUser.value?.user.name;
  if (name !== undefined) return <Frame key={name} />;
  if (signedOut.value) return <SignIn />;

  return (
    <main>
      <OutageNotice />
      <p class="note">Connecting …</p>
    </main>
  );
}

protectDraft();
document.addEventListener('click', interceptLinks);
document.addEventListener('keydown', (event) => {
  const isTyping = (event.target as Element).matches('input, textarea, select, [contenteditable]');
  if (event.key !== '/' || isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
  event.preventDefault();
  document.querySelector<HTMLInputElement>('#search')?.focus();
});
// A sign-in link that differs from the address only in its fragment loads no page.
addEventListener('hashchange', () => location.hash.startsWith('#code=') && location.reload());

startHeartbeat();
render(<Page />, document.body);

// `/ui` itself is the first page.
if (currentRoute.value.path[0] === 'index.html') go('/ui/', { replace: true });
