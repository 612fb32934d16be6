import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { podPaths } from '../../../../src/agent/pod-facts/record.ts';
import { type TeardownParts, tearDownPod } from '../../../../src/agent/pods/teardown.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import type { Pod } from '../../../../src/machinery/types.ts';

test("a pod is detached from its networks before the runtime removes the namespace that holds the host's NICs", async () => {
  const done: string[] = [];
  const does = (what: string) => async () => void done.push(what);
  const nothing = async () => undefined;
  const parts = {
    logger: silentLogger,
    unmountBelow: nothing,
    deleteAll: nothing,
    network: { detach: does('detach') },
    sandboxes: { remove: does('remove the sandbox') },
    images: { removeRoot: nothing },
    cgroups: { removePod: nothing },
    claims: { release: nothing },
    driverVolumes: { release: nothing },
    localDisk: { space: { release: nothing } },
  } as unknown as TeardownParts;
  const pod: Pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'a', uid: 'u' }, spec: { containers: [{ name: 'main' }] } };
  const record = { version: 1, pod, startTime: '', hadSandbox: true, containers: {}, ended: false } as const;
  await tearDownPod(parts, pod, podPaths('/nowhere', 'u'), record);
  assert.equal(done, ['detach', 'remove the sandbox']);
});

test.run();
