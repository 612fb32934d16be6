/** `kubectl patch --subresource resize` */

import * as assert from 'uvu/assert';
import { kubectlHome } from '../../support/kubectl.ts';
import { kubectls } from '../../support/kubectl-versions.ts';
import { test } from '../../support/uvu.ts';
import { listeningApi } from '../../unit/api/listening.ts';

const resources = { requests: { cpu: '100m', memory: '64Mi' }, limits: { cpu: '200m', memory: '128Mi' } };
const main = { name: 'main', image: 'app:1', resources };

// Older versions do not know the subresource.
const kubectl = kubectls().at(-1)!;
test('kubectl patch --subresource resize', async () => {
  const it = await listeningApi();
  const home = await kubectlHome(it);
  try {
    const manifest = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'p' }, spec: { containers: [main] } };
    assert.is((await home.run(kubectl, ['create', '-f', '-'], JSON.stringify(manifest))).code, 0);
    const patch = (resources: object) => {
      const change = JSON.stringify({ spec: { containers: [{ name: 'main', resources }] } });
      return home.run(kubectl, ['patch', 'pod', 'p', '--subresource', 'resize', '--patch', change]);
    };
    const done = await patch({ limits: { cpu: '900m' } });
    assert.is(done.code, 0, done.err);
    assert.match(done.out, 'pod/p patched');
    const shown = await home.run(kubectl, ['get', 'pod', 'p', '-o', 'jsonpath={.spec.containers[0].resources.limits.cpu}']);
    assert.is(shown.out, '900m');
    const refused = await patch({ limits: { cpu: null } });
    assert.match(refused.err, 'The Pod "p" is invalid');
    assert.match(refused.err, 'resource limits cannot be removed');
  } finally {
    await home.close();
    await it.close();
  }
});

test.run();
