/** Kontiki and kube-apiserver answer generated reads and writes alike. main.ts runs the same with other seeds and sizes. */

import * as assert from 'uvu/assert';
import { isLongForm } from '../../support/long-form.ts';
import { test } from '../../support/uvu.ts';
import { isExplained } from './exceptions.ts';
import { compareServers } from './run.ts';
import { type Pair, type Server, startKontiki, startKubernetes } from './servers.ts';

const stories = isLongForm ? 15 : 5;

let servers: Pair<Server> | undefined;

test.before(async () => {
  const kubernetes = await startKubernetes();
  servers = [await startKontiki(), kubernetes];
});

test.after(async () => {
  await Promise.all(servers?.map((server) => server.close()) ?? []);
});

test('status, warnings, objects and managedFields agree for every kind, but for the listed exceptions', async () => {
  const { codes, readCodes, findings, skipped } = await compareServers(servers!, { seed: 1, stories });
  const unexpected = findings.filter((each) => !isExplained(each));
  console.log(`requests by status: ${JSON.stringify(codes)}; explained differences: ${findings.length - unexpected.length}`);
  assert.equal([...new Set(unexpected.map(({ line }) => line))], []);
  for (const code of [200, 201, 400, 409, 422])
    assert.ok(codes[code]! >= (50 * stories) / 15, `too few answers with status ${code}`);
  for (const code of [200, 400, 422]) assert.ok(readCodes[code]! >= (20 * stories) / 15, `too few reads with status ${code}`);
  // Version 1.34 does not have these as v1, and only Kontiki has ClusterSettings.
  assert.equal(skipped.sort(), [
    ...['ClusterSettings', 'ClusterTrustBundle', 'DeviceTaintRule', 'MutatingAdmissionPolicy', 'MutatingAdmissionPolicyBinding'],
    ...['PodCertificateRequest', 'StorageVersionMigration'],
  ]);
});

test.run();
