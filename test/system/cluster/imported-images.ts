/** `kontiki image` with only the kubeconfig of a namespace's user. */
import { readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import type { ImportResult } from '../../../src/cli/images/cluster-import.ts';
import { pods } from '../../../src/machinery/resources/resources.ts';
import { execute, type Lab } from '../../support/lab.ts';
import { runOnOtherSystem } from '../../support/other-system.ts';
import { busyboxLayer, dockerArchive, entry, image, layer } from '../images/image-fixtures.ts';
import type { AddTest } from './lanes.ts';

export function addImportedImageTests(test: AddTest, lab: Lab): void {
  const kubeconfig = `${lab.dir}/developer.kubeconfig`;

  /** Resolves with the reason why its container has ended or cannot start. */
  async function outcomeOf(namespace: string, name: string, image: string, imagePullPolicy: string): Promise<string> {
    const containers = [{ name, image, imagePullPolicy, command: ['/bin/busybox', 'grep', 'shipped', '/version'] }];
    const pod = { metadata: { name }, spec: { nodeName: 'peer-3', restartPolicy: 'Never', containers } };
    await lab.eventually('the pod', () => lab.request((client) => client.create(pods, pod, { namespace })));

    const reason = await lab.eventually(`the outcome of ${name}`, async () => {
      const { status } = await lab.request((client) => client.get(pods, name, { namespace }));
      const { terminated, waiting } = status?.containerStatuses?.[0]?.state ?? {};
      return waiting?.reason === 'ContainerCreating' ? undefined : (terminated ?? waiting)?.reason;
    });
    await lab.request((client) => client.delete(pods, name, { namespace, gracePeriodSeconds: 0 }));
    return reason;
  }

  test('a kubeconfig that is issued through the API names the address that the caller used', async () => {
    await lab.ok(['create', 'namespace', 'shipping']);
    const own = lab.asAdministrator.KUBECONFIG;
    const words = ['access', 'add', 'developer', '--role', 'edit', '-n', 'shipping', '--kubeconfig', own, '-o', kubeconfig];
    const { code, stderr } = await execute('./kontiki', words);

    assert.is(code, 0, stderr);
    const serverIn = (file: string) => /https:\/\/[\w.:]+/.exec(readFileSync(file, 'utf8'))![0];
    assert.is(serverIn(kubeconfig), serverIn(own));
  });

  test("a user's image runs on any node, but in no other namespace, also not by its ID", async () => {
    const built = image([busyboxLayer(), layer(entry('version', 'shipped'))]);
    const file = dockerArchive(`${lab.dir}/shipped.tar`, [{ image: built, tags: ['app:1'] }]);
    const { code, stdout, stderr } = await runOnOtherSystem('darwin', ['image', 'import', file, '-o', 'json'], kubeconfig);
    assert.is(code, 0, stderr);
    const [{ reference, tagged, nodes }] = JSON.parse(stdout) as [ImportResult];
    assert.is(nodes.length, 2);

    assert.is(await outcomeOf('shipping', 'by-digest', reference, 'IfNotPresent'), 'Completed');
    assert.is(await outcomeOf('shipping', 'by-tag', tagged, 'Always'), 'Completed');
    assert.match(await outcomeOf('default', 'foreign-name', reference, 'IfNotPresent'), /ImagePull/);
    assert.is(await outcomeOf('default', 'foreign-id', built.id, 'Never'), 'ErrImageNeverPull');

    await lab.dev('image', 'import', file, '--name', 'for-all:1');
    assert.is(await outcomeOf('default', 'imported-by-root', 'for-all:1', 'Never'), 'Completed');
  });

  test('commands that need only a kubeconfig use nothing of Linux', async () => {
    for (const words of [
      ['image', 'prune', '--all', '-n', 'shipping'],
      ['access', 'revoke', 'developer', '--yes'],
      ['member', 'list'],
    ]) {
      const { code, stderr } = await runOnOtherSystem('win32', words, lab.asAdministrator.KUBECONFIG);
      assert.is(code, 0, stderr);
    }
    await lab.ok(['delete', 'namespace', 'shipping', '--wait=false']);
  });
}
