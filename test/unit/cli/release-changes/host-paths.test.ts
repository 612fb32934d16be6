import * as assert from 'uvu/assert';
import { writingToHostPaths } from '../../../../src/cli/release-changes/host-paths.ts';
import { surveyOf } from '../../../../src/cli/release-changes/survey.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { testClient } from '../../api/test-client.ts';
import { nodeNamed } from '../../controllers/cluster.ts';

test('the check names the running writers of a host path, if they have another node to go to', async () => {
  const client = await testClient();
  const pods = {
    writer: ['/srv', false, 'Running'],
    reader: ['/srv', true, 'Running'],
    device: ['/dev/dri', false, 'Running'],
    ended: ['/srv', false, 'Succeeded'],
  };
  for (const [name, [path, readOnly, phase]] of Object.entries(pods)) {
    const containers = [{ name: 'c', image: 'c:1', volumeMounts: [{ name: 'v', mountPath: '/v', readOnly }] }];
    const spec = { nodeName: 'a', containers, volumes: [{ name: 'v', hostPath: { path } }] };
    await client.put(r.pods, { metadata: { name, namespace: 'default' }, spec, status: { phase } } as never);
  }

  await client.put(r.nodes, nodeNamed('a'));
  assert.equal(await writingToHostPaths(surveyOf(client)), []);
  await client.put(r.nodes, nodeNamed('b'));
  assert.equal(await writingToHostPaths(surveyOf(client)), ['Pod default/writer']);
});

test.run();
