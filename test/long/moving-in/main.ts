/** `npm run test:long -- moving-in`: follows migration.md from a real Kubernetes, then cuts the power of a new node. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { type ImageArchive, writeImageArchive } from '../../../scripts/image-archive.ts';
import { AcmeDns, legoImage } from '../../support/acme-dns.ts';
import { Lab } from '../../support/lab.ts';
import { startKubernetes } from '../../system/kubelet/nodes.ts';
import { addData, type Data, readData } from './data.ts';
import { Hosts } from './hosts.ts';
import { images } from './objects.ts';
import { cutPower } from './outages.ts';
import { Source } from './source.ts';
import { Target } from './target.ts';

interface Exported {
  data: Data;
  certificate: string;
}

const dir = mkdtempSync(join(tmpdir(), 'ktk-moving-in-'));
const exportDir = join(dir, 'move');
const dns = { publicIp: '10.77.0.252', internalIp: '10.77.0.253' };

const step = (title: string) => console.log(`${new Date().toISOString()} ${title}`);

function archiveOf(image: ImageArchive): string {
  const file = join(dir, `${image.reference.replace(':', '-')}.tar`);
  writeImageArchive(file, image);
  return file;
}

async function moveOut([imageArchive, ...otherArchives]: string[]): Promise<Exported> {
  step('Kubernetes starts');
  const node = await startKubernetes({ imageArchive: imageArchive!, resolvConf: '' });
  try {
    const source = new Source(node);
    await source.start(otherArchives);
    const certificate = await source.deploy();

    step('export');
    return { certificate, data: await source.exportTo(exportDir) };
  } finally {
    await node.close();
  }
}

async function moveIn(lab: Lab, acme: AcmeDns, imageArchives: string[], exported: Exported): Promise<void> {
  step('Kontiki starts');
  writeFileSync(acme.resolvConf, `nameserver ${dns.internalIp}\n`);
  await lab.up(3, { agent: { resolvConf: acme.resolvConf } });
  const target = new Target(lab);
  const hosts = new Hosts(lab, acme.trustFile);
  await hosts.prepare(Object.values(dns));
  await acme.start({ network: target.lan, ...dns });
  for (const peer of lab.state.peers) {
    await lab.dev('stop', peer.name);
    await hosts.startDaemon(peer);
  }
  await lab.ok(['wait', '--for=condition=Ready', 'nodes', '--all', '--timeout=200s']);
  for (const archive of imageArchives) await lab.dev('image', 'import', archive);

  step('import');
  await target.importFrom(exportDir);
  await target.healthy();
  await target.assertData(exported.data);
  await target.assertSites(exported.certificate);

  step('the wildcard certificate is renewed by DNS-01');
  await target.takeOverCertificate(acme);
  await target.assertSites(await acme.root());

  await addData(target.kubectl, 'moved');
  const data = await readData(target.kubectl);

  step('power cut');
  await cutPower(lab, hosts, target, data);
  await target.assertData(data);
  await target.assertSites(await acme.root());
  assert.is(acme.issuedCount(), 1, 'both sites share one order');
}

async function main(): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => rmSync(dir, { recursive: true }));
  const imageArchives = images().map(archiveOf);
  const exported = await moveOut(imageArchives);

  // The nodes need its resolv.conf until they are removed.
  const acme = cleanup.adopt(new AcmeDns(), (one) => one.close());
  const lab = cleanup.adopt(new Lab(), (one) => one.down());
  await moveIn(lab, acme, [...imageArchives, archiveOf(legoImage())], exported);
}

await main();
step('passed');
