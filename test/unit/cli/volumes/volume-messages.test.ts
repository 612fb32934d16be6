/** What `kontiki volume` says where a name is ambiguous or wrong, or a permission is missing. */
import { mkdirSync, writeFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { noSecrets } from '../../../../src/backup/encryption.ts';
import { DirectoryTarget } from '../../../../src/backup/targets/directory.ts';
import { needsAdministrator } from '../../../../src/cli/client/cluster-rights.ts';
import { volumeContent } from '../../../../src/cli/volumes/volume-backups.ts';
import { errorMessage } from '../../../../src/lib/errors.ts';
import { localSource } from '../../../../src/machinery/volumes/local.ts';
import { test } from '../../../support/uvu.ts';
import { backUpImage } from '../../../support/volume-backups.ts';
import { withDir } from '../../cluster/backup/recovery/cluster-files.ts';
import { outputAgainst } from '../../machinery/commands/kubeconfig/mock-output.ts';
import { printed } from '../printed.ts';

const forbidden = { kind: 'Status', status: 'Failure', code: 403, reason: 'Forbidden', message: 'forbidden' };

test('volume list tells the former file of a PV from the PV', async () => {
  const node = { metadata: { name: 'a' }, status: { conditions: [{ type: 'Ready', status: 'True' }] } };
  const volume = { metadata: { name: 'pvc-1' }, spec: { csi: localSource('restored-1', 'a') } };
  const files = ['pvc-1', 'pvc-2'].map((handle) => ({ handle, bytes: 1 }));
  const respond = (requested: string) =>
    requested.includes('/proxy/') ? files : { items: [requested.includes('/nodes') ? node : volume] };
  assert.equal((await outputAgainst(respond, 'volume', 'list')).match(/pvc-\d \(.*?\)/g), ['pvc-1 (former file)']);
});

test('volume list tells the user of one namespace what to run instead', async () => {
  assert.match(await outputAgainst(() => forbidden, 'volume', 'list').catch(errorMessage), 'kubectl get pvc');
});

test('the user of one namespace learns that a command needs an administrator', async () => {
  const respond = (requested: string) => {
    if (requested.includes('selfsubjectaccessreviews')) return { status: { allowed: false } };
    if (requested.includes('deleted-volumes')) return { items: [], unreachable: [] };
    return requested.includes('/persistentvolumeclaims/') ? { metadata: {}, spec: { volumeName: 'pvc-1' } } : forbidden;
  };
  for (const line of [
    ...['list', 'purge data --yes', 'move data --to a', 'evacuate a'],
    ...['backup list', 'backup create data -', 'backup restore copy latest'],
  ])
    assert.match(await outputAgainst(respond, 'volume', ...line.split(' ')).catch(errorMessage), needsAdministrator(''), line);
});

test("volume list covers all namespaces, whatever the context's, unless -n names one", async () => {
  const volumeIn = (namespace: string) => ({
    metadata: { name: namespace },
    spec: { csi: localSource(namespace, 'a'), claimRef: { namespace, name: 'db' } },
  });
  const respond = (requested: string) => ({ items: requested.includes('/nodes') ? [] : ['shop', 'shop-2'].map(volumeIn) });
  const listed = async (...words: string[]) => (await outputAgainst(respond, 'volume', 'list', ...words)).match(/^\S+\/db/gm);
  assert.equal([await listed(), await listed('-n', 'shop')], [['shop-2/db', 'shop/db'], ['shop/db']]);
});

test('-n selects the listed backups, and a restore in the wrong namespace names the right one', () =>
  withDir(async (dir) => {
    const [config, to] = [`${dir}/config.yaml`, `${dir}/target`];
    mkdirSync(to);
    writeFileSync(config, JSON.stringify({ dataDir: `${dir}/data`, backup: { to, onRootDisk: true } }));
    const target = new DirectoryTarget({ dir: to, onRootDisk: true });
    const { name } = await backUpImage(target, 0, Buffer.alloc(4_096, 1), { namespace: 'shop', claim: 'db' });
    await backUpImage(target, 60_000, Buffer.alloc(4_096, 1), { namespace: 'blog', claim: 'web' });

    const listed = async (...words: string[]) => {
      const rows: { claim: string }[] = JSON.parse(
        await printed('volume', 'backup', 'list', '--config', config, '-o', 'json', ...words),
      );
      return rows.map(({ claim }) => claim).sort();
    };
    assert.equal([await listed(), await listed('-n', 'shop')], [['blog/web', 'shop/db'], ['shop/db']]);

    const failureOf = (named: string, claim: string) =>
      volumeContent(named, false, { namespace: 'default', claim }, { config }, noSecrets).then(String, errorMessage);
    assert.match(await failureOf('latest', 'db'), /-n shop$/);
    assert.match(await failureOf(name, 'copy'), /-n shop --of db$/);
  }));

test('a name that is neither a file nor a backup is answered with what to pass', async () => {
  const opened = volumeContent('lastest', false, { namespace: 'shop', claim: 'db' }, {}, noSecrets);
  assert.match(await opened.then(String, errorMessage), 'kontiki volume backup list');
});

test.run();
