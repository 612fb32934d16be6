/** An image's `VOLUME`s, where test/system/kubelet cannot compare them: in user namespaces, on the node's disk, before adoption. */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { containerId } from '../../../src/agent/pod-facts/record.ts';
import { test } from '../../support/uvu.ts';
import { AgentLab, until } from './support/agent-lab.ts';

const image = 'kontiki.test/declaring:1';
const container = { name: 'main', image, command: ['sleep', '1000'], securityContext: { readOnlyRootFilesystem: true } };

let lab: AgentLab;
test.before(async () => {
  lab = await AgentLab.open();
  const archive = join(lab.dataDir, 'declaring.tar');
  const contents = busyboxImage('kontiki.test/base:1', {
    files: { 'data/file': { text: '' } },
    owners: { data: 7 },
    variants: { [image]: { Volumes: { '/data': {}, '/host': {}, '/': {} } } },
  });
  writeImageArchive(archive, { ...contents, links: { ...contents.links, host: lab.dataDir } });
  await lab.images.importArchive(archive, new AbortController().signal);
});
test.after(() => lab.close());

test("volumes keep their owners in a user namespace, hold nothing of the host's, and are removed", async () => {
  await lab.createPod('mapped', { hostUsers: false, containers: [container] });
  const { metadata } = await lab.running('mapped');

  const output = await lab.shell('mapped', 'touch /data/new /host/new; stat -L -c %u:%g /data /data/file /host; ls /host/');
  assert.is(output, '7:7\n0:0\n0:0\nnew\n');

  const dir = lab.images.volumesDir!(containerId(metadata.uid!, 'main', 0));
  assert.is(readdirSync(dir).length, 2);
  await lab.deletePod('mapped');
  await until('the removal', () => !existsSync(dir));
});

test.run();
