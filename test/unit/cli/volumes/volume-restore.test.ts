import * as assert from 'uvu/assert';
import { kontikiProgram } from '../../../../src/cli/program.ts';
import { nodes, persistentVolumeClaims, persistentVolumes } from '../../../../src/machinery/resources/resources.ts';
import { conflict, notFound } from '../../../../src/machinery/values/status.ts';
import { localSize, localSource } from '../../../../src/machinery/volumes/local.ts';
import { test } from '../../../support/uvu.ts';
import { kubeconfigOf, withMockApi } from '../../machinery/commands/kubeconfig/mock-api.ts';

test('a file is resent until the node knows that the volume is lost', async () => {
  const claim = { metadata: { name: 'db', namespace: 'shop-space' }, spec: { volumeName: 'pv' } };
  const volume = { metadata: { name: 'pv', annotations: { [localSize]: '1' } }, spec: { csi: localSource('pv', 'gone') } };
  const behind = [notFound(persistentVolumes, 'pv').status, conflict(persistentVolumes, 'pv', 'it has content').status];
  const sent: string[] = [];
  const respond = (requested: string): object => {
    const [path = ''] = requested.split('?');
    if (path.endsWith('/selfsubjectaccessreviews')) return { status: { allowed: true } };
    if (path.startsWith('POST')) {
      sent.push(path);
      return behind.shift() ?? {};
    }
    if (path.endsWith(`/${persistentVolumeClaims.resource}`)) return { items: [claim] };
    return path.endsWith(`/${nodes.resource}`) ? { items: [{ metadata: { name: 'new' } }] } : volume;
  };
  await withMockApi(respond, async ({ cluster, write }) => {
    const kubeconfig = write('config', kubeconfigOf('shop', cluster, { token: 'abc' }));
    const words = ['volume', 'import', 'db', write('db.raw', 'x'.repeat(4096)), '--block', '--to', 'new'];
    await kontikiProgram().parseAsync([...words, '--kubeconfig', kubeconfig], { from: 'user' });
  });
  assert.equal(sent, Array(3).fill('POST /api/v1/nodes/new/proxy/volumes/pv/backup'));
});

test('a volume whose node was removed is not moved, and the error names the fix', async () => {
  const volume = { metadata: { name: 'pv', annotations: { [localSize]: '1' } }, spec: { csi: localSource('pv', 'gone') } };
  const respond = (requested: string): object => {
    assert.match(requested, /^GET /);
    if (requested.includes(persistentVolumeClaims.resource)) return { spec: { volumeName: 'pv' }, status: { phase: 'Bound' } };
    if (requested.includes('/nodes/'))
      return requested.includes('/gone') ? notFound(nodes, 'gone').status : { metadata: { name: 'new' } };
    return volume;
  };
  await withMockApi(respond, async ({ cluster, write }) => {
    const kubeconfig = write('config', kubeconfigOf('shop', cluster, { token: 'abc' }));
    const words = ['volume', 'move', 'db', '--to', 'new', '--kubeconfig', kubeconfig];
    const error = await kontikiProgram()
      .parseAsync(words, { from: 'user' })
      .catch((error) => error);
    assert.match(error.message, 'kontiki why pvc/db');
  });
});

test.run();
