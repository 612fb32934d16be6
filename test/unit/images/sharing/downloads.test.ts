import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { Download, Downloads } from '../../../../src/images/sharing/downloads.ts';
import { layerToken } from '../../../../src/images/sharing/messages.ts';
import { test } from '../../../support/uvu.ts';

const wanted = { repository: 'example.test/app', blob: { digest: 'sha256:1', sizeBytes: 1 }, diffId: 'sha256:2' } as never;
const client = (from: string, to: string) => ({ from, to, speaksForCluster: false });

test('in whatever order nodes register, ask and decide, exactly one uses the registry and all others lead to it', async () => {
  const ids = ['a', 'b', 'c', 'd'];
  const property = fc.property(fc.iterator(fc.nat(), { minLength: Number.POSITIVE_INFINITY }), (choices) => {
    const tables = new Map(ids.map((id) => [id, new Downloads()]));
    const leaders = new Map<string, string | undefined>();

    function* steps(id: string) {
      const download = new Download(wanted, '');
      tables.get(id)!.add(download);
      const offers: string[] = [];
      for (const other of ids.filter((each) => each !== id)) {
        yield;
        if (tables.get(other)!.offer(download.id, client(id, other), () => false)) offers.push(other);
      }
      yield;
      const [leader] = [...offers, ...download.leaders];
      download.usesRegistry = leader === undefined;
      leaders.set(id, leader);
    }
    for (const running = ids.map(steps); running.length > 0;) {
      const at = choices.next().value! % running.length;
      if (running[at]!.next().done) running.splice(at, 1);
    }

    const rootOf = (id: string, hops = 0): string => {
      assert.ok(hops < ids.length, 'a cycle');
      return leaders.get(id) === undefined ? id : rootOf(leaders.get(id)!, hops + 1);
    };
    assert.is(new Set(ids.map((id) => rootOf(id))).size, 1);
  });
  await fc.assert(property, { seed: 1, numRuns: 500 });
});

test('the id of a download, which every asked node sees, does not open it', () => {
  const [downloads, download] = [new Downloads(), new Download(wanted, '')];
  downloads.add(download);

  const route = client('a', 'b');
  assert.is(downloads.find(download.id, layerToken(download.secret, route), route), download);
  assert.is(downloads.find(download.id, layerToken(download.id, route), route), undefined);
  assert.is(downloads.find(download.id, layerToken(download.secret, route), client('c', 'b')), undefined);
});

test.run();
