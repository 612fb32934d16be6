/** Server-side apply beside client-side apply, with several versions of stock kubectl. */

import { basename } from 'node:path';
import * as assert from 'uvu/assert';
import { kubectlHome, type Ran } from '../../support/kubectl.ts';
import { kubectls } from '../../support/kubectl-versions.ts';
import { suite } from '../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../../unit/api/listening.ts';

type Home = Awaited<ReturnType<typeof kubectlHome>>;
const test = suite<{ it: ListeningApi; home: Home }>('kubectl apply --server-side');

test.before.each(async (context) => {
  context.it = await listeningApi();
  context.home = await kubectlHome(context.it);
});
test.after.each(async ({ it, home }) => {
  await home.close();
  await it.close();
});

const deployment = ({ replicas = 2, image = 'one', labels = '{app: web}' }) => `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: ${labels}}
spec:
  replicas: ${replicas}
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: ${image}
        ports: [{containerPort: 80}]
`;

function ok(ran: Ran, expected?: RegExp): string {
  assert.is(ran.code, 0, `${ran.out}${ran.err}`);
  if (expected) assert.match(ran.out, expected);
  return ran.out;
}

interface Entry {
  manager: string;
  operation: string;
  subresource?: string;
}

async function owners(home: Home, kubectl: string): Promise<string[]> {
  const shown = ok(await home.run(kubectl, 'get deploy web -o json --show-managed-fields'.split(' ')));
  const { metadata } = JSON.parse(shown) as { metadata: { managedFields?: Entry[] } };
  return (metadata.managedFields ?? []).map(({ manager, operation, subresource }) =>
    [manager, operation, subresource].filter(Boolean).join(' '),
  );
}

for (const kubectl of kubectls().filter((path, index) => index === 0 || /1\.(30|33)$/.test(path))) {
  const version = basename(kubectl);

  test(`${version} moves from client-side to server-side apply and back`, async ({ home }) => {
    const run = (args: string, stdin?: string) => home.run(kubectl, args.split(' '), stdin);
    ok(await run('apply -f -', deployment({ labels: '{app: web, old: "1"}' })));
    assert.equal(await owners(home, kubectl), ['kubectl-client-side-apply Update']);
    ok(await run('apply --server-side -f -', deployment({ image: 'two', labels: '{app: web}' })));
    assert.equal(JSON.parse(ok(await run('get deploy web -o jsonpath={.metadata.labels}'))), { app: 'web' });
    assert.equal(
      (await owners(home, kubectl)).filter((owner) => /client-side/.test(owner)),
      [],
    );
    ok(await run('apply --server-side -f -', deployment({ image: 'three' })));
    ok(await run('apply -f -', deployment({ image: 'four', replicas: 4 })));
    assert.is(ok(await run('get deploy web -o jsonpath={..image}{.spec.replicas}')), 'four4');
    ok(await run('apply -f -', deployment({ image: 'four', replicas: 4 })), /unchanged/);
  });
}

test.run();
