/** The cluster caches the digests that registries resolve tags to. */

import * as assert from 'uvu/assert';
import { tagResolver } from '../../../../src/daemon/leader/tag-resolver.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { keptTag } from '../../../../src/records/tag-record.ts';
import { test } from '../../../support/uvu.ts';
import { MemoryCluster } from '../../api/memory-cluster.ts';

const digest = (digit: string) => `docker.io/library/web@sha256:${digit.repeat(64)}`;

test("a registry's answer is cached, and requested only when a pod runs another image", async () => {
  const store = await MemoryCluster.open();
  const requested: string[] = [];
  let response: string | undefined = digest('1');
  const callAgent = async ({ nodeName, path }: { nodeName: string; path: string }) => {
    requested.push(`${nodeName}${path}`);
    if (response === undefined) throw serviceUnavailable('the registry is away');
    return { digest: response };
  };
  const keep = tagResolver({ store, api: { callAgent }, nodeName: 'leader', logger: silentLogger });
  const runs = (running: string) => keep({ image: 'web:1', digest: running, secrets: [] });
  const kept = () => keptTag(store, 'docker.io/library/web:1').digest;
  assert.equal([await runs(digest('1')), kept()], [true, digest('1')]);
  assert.equal([await runs(digest('1')), requested], [true, ['leader/tag-digest']]);
  response = undefined;
  assert.equal([await runs(digest('2')), kept()], [false, digest('1')]);
  // A pod's status is not trusted. The registry decides.
  response = digest('3');
  assert.equal([await runs(digest('2')), kept()], [true, digest('3')]);
  assert.is(requested.length, 3);
});

test.run();
