/** Who may run an image, and what a pull reports: missing pull secrets, and the progress of large images. */

import * as assert from 'uvu/assert';
import { ContainerWaiting } from '../../../../../src/agent/pods/containers/container-waiting.ts';
import { ImagePuller } from '../../../../../src/agent/pods/containers/image-puller.ts';
import { ImageError } from '../../../../../src/images/errors.ts';
import type { Image, ImageStore, Keyring, PulledImage } from '../../../../../src/images/types.ts';
import type { Pod, Secret } from '../../../../../src/machinery/kinds/types.ts';
import type { StandIn } from '../../../../../src/machinery/pods/stored-images.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { test } from '../../../../support/uvu.ts';

test('the progress of a long pull is reported', async () => {
  const clock = new ManualClock();
  const reported: string[] = [];
  const pulling = Promise.withResolvers<Image>();
  let received = 0;
  const images = {
    pull: () => pulling.promise,
    progress: () => ({ arrivedBytes: received, totalBytes: 2 ** 30 }),
  } as unknown as ImageStore;
  const puller = new ImagePuller({
    readStandIn: async () => ({}),
    images,
    secret: (name) => (name === 'there' ? ({ data: {} } as unknown as Secret) : undefined),
    events: { record: (_about, type, reason, message) => reported.push(`${type} ${reason}: ${message}`) },
    clock,
  });
  const imagePullSecrets = [{ name: 'there' }, { name: 'one' }, { name: 'two' }];
  const pod = { metadata: { name: 'p' }, spec: { containers: [], imagePullSecrets } } as unknown as Pod;
  const image = puller.ensure(pod, { reference: 'large', policy: 'Always' }, new AbortController().signal);
  await clock.advance(9_000);
  assert.equal(reported.splice(0), ['Normal Pulling: Pulling image "large"'], 'and of missing secrets nothing yet');
  received = 300 * 2 ** 20;
  await clock.advance(11_000);
  const progress = 'Normal Pulling: Pulling image "large": 300 MiB of 1 GiB received';
  assert.equal(reported.splice(0), [progress, `${progress}, and no more data is arriving`]);
  pulling.resolve({ id: 'i', sizeBytes: 5 } as Image);
  await image;
  assert.equal(reported.splice(0), [
    'Normal Pulled: Successfully pulled image "large" in 20s (20s including waiting). Image size: 5 bytes.',
  ]);
  await clock.advance(60_000);
  assert.equal(reported, [], 'nothing more when it is there');
});

test("an image's source is reported, unless it came from its registry alone", async () => {
  let finding: unknown;
  const reported = async (origin: PulledImage['origin']) => {
    const messages: string[] = [];
    const images = { pull: async () => ({ id: 'i', sizeBytes: 5, origin }), progress: () => undefined } as unknown as ImageStore;
    const record = (...[, , , message, , found]: unknown[]) => {
      messages.push(String(message));
      finding = found;
    };
    const puller = new ImagePuller({
      readStandIn: async () => ({}),
      images,
      secret: () => undefined,
      events: { record },
      clock: new ManualClock(),
    });
    const pod = { metadata: { name: 'p' }, spec: { containers: [] } } as unknown as Pod;
    await puller.ensure(pod, { reference: 'a', policy: 'Always' }, new AbortController().signal);
    return messages.at(-1)?.replace(/^.* bytes\./, '');
  };
  assert.is(await reported(undefined), '');
  assert.is(await reported({ nodes: ['one', 'two'] }), ' Pulled from one and two.');
  assert.is(await reported({ nodes: ['one'], fromRegistry: true }), ' Pulled from one and its registry.');
  const unknown = ' Could not check for a newer image: it is away.';
  assert.is(await reported({ nodes: ['one'], away: 'it is away' }), ` Pulled from one.${unknown}`);
  assert.is(await reported({ nodes: [], away: 'it is away' }), ` The image was already on this node.${unknown}`);
  assert.equal(finding, { type: 'tag-unchecked', image: 'a', why: 'it is away' });
});

test("a stored image stands in for a workload's new container only as the API server allows", async () => {
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web', controller: true }];
  const outcome = (standIn: StandIn, { wanted = {}, origin = {}, metadata = {} } = {}) => {
    const pull = async (...[, , , { pointsTo = 'a@old' } = {}]: Parameters<ImageStore['pull']>) => ({
      ...{ id: pointsTo, digests: [pointsTo] },
      origin: { nodes: [], away: 'it is away', ...origin },
    });
    const images = { pull, find: async () => undefined, progress: () => undefined } as unknown as ImageStore;
    const parts = { images, secret: () => undefined, events: { record() {} }, clock: new ManualClock() };
    const pod = { metadata: { name: 'p', ownerReferences, ...metadata }, spec: { containers: [] } } as unknown as Pod;
    const image = { reference: 'a', policy: 'Always', fieldPath: 'spec.containers{main}', firstRunOf: 'main', ...wanted };
    return new ImagePuller({ ...parts, readStandIn: async () => standIn }).ensure(pod, image, new AbortController().signal).then(
      ({ id }) => id,
      ({ reason }) => reason,
    );
  };
  assert.is(await outcome({ isRefused: true }), 'ErrImagePull');
  assert.is(await outcome({ required: 'a@new' }), 'a@new');
  assert.is(await outcome({}), 'a@old');

  const exempt = {
    'a restart': { wanted: { firstRunOf: undefined } },
    'another policy': { wanted: { policy: 'IfNotPresent' } },
    'a digest': { wanted: { reference: `a@sha256:${'0'.repeat(64)}` } },
    'a checked tag': { origin: { away: undefined } },
    'an imported image': { origin: { isImported: true } },
    'a bare pod': { metadata: { ownerReferences: [] } },
  };
  for (const [title, change] of Object.entries(exempt)) assert.is(await outcome({ isRefused: true }, change), 'a@old', title);
});

test('only a pod that takes over from its revision cuts the wait for the registry short, and once for all its containers', async () => {
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'db', controller: true }];
  /** The registry timeout of each pull, for two containers. */
  const timeouts = async ({ standIn = {}, isKept = true, metadata = {}, wanted = {} }) => {
    const seen: (number | undefined)[] = [];
    const pull = async (...[, , , { registryTimeoutMs } = {}]: Parameters<ImageStore['pull']>) => {
      seen.push(registryTimeoutMs);
      return { digests: [], ...(registryTimeoutMs !== undefined && { origin: { nodes: [], away: 'it is slow' } }) };
    };
    const puller = new ImagePuller({
      ...{
        images: { pull } as unknown as ImageStore,
        secret: () => undefined,
        events: { record() {} },
        clock: new ManualClock(),
      },
      readStandIn: async () => standIn,
      standby: { isKeptFor: () => isKept, yieldTo: (_reference, pulling) => pulling },
    });
    const pod = { metadata: { name: 'p', ownerReferences, ...metadata }, spec: { containers: [] } } as unknown as Pod;
    for (const name of ['init', 'main'])
      await puller.ensure(pod, { reference: name, policy: 'Always', firstRunOf: name, ...wanted }, new AbortController().signal);
    return seen;
  };

  assert.equal(await timeouts({}), [2_000, 0]);
  assert.equal(await timeouts({ standIn: { isRefused: true } }), [2_000, undefined, 2_000, undefined], 'a rollout');
  for (const other of [{ isKept: false }, { metadata: { ownerReferences: [] } }, { wanted: { firstRunOf: undefined } }])
    assert.equal(await timeouts(other), [undefined, undefined]);
});

test('only those who could pull an image may run it', async () => {
  const reported: string[] = [];
  const present = { id: 'i', sizeBytes: 5 } as Image;
  const images = {
    find: async () => present,
    isOpenTo: (_image: Image, _reference: string, keyring: Keyring | undefined) => (keyring?.size ?? 0) > 0,
    pull: async () => {
      throw new ImageError('ImagePull', 'denied');
    },
    progress: () => undefined,
  } as unknown as ImageStore;
  const login = JSON.stringify({ auths: { 'example.com': { username: 'u', password: 'p' } } });
  const data = { '.dockerconfigjson': Buffer.from(login).toString('base64') };
  const puller = new ImagePuller({
    readStandIn: async () => ({}),
    images,
    secret: (name) => (name === 'there' ? ({ type: 'kubernetes.io/dockerconfigjson', data } as unknown as Secret) : undefined),
    events: { record: (_about, type, reason, message) => reported.push(`${type} ${reason}: ${message}`) },
    clock: new ManualClock(),
  });
  const ensure = (secret: string, policy: string) => {
    const spec = { containers: [], imagePullSecrets: [{ name: secret }] };
    const pod = { metadata: { name: 'p' }, spec } as unknown as Pod;
    return puller
      .ensure(pod, { reference: 'example.com/a:1', policy }, new AbortController().signal)
      .catch((error) => error.reason);
  };
  assert.is(await ensure('there', 'IfNotPresent'), present);
  const name = '"example.com/a:1"';
  assert.equal(reported.splice(0), [
    `Normal Pulled: Container image ${name} already present on machine and can be accessed by the pod`,
  ]);
  assert.is(await ensure('one', 'Never'), 'ErrImageNeverPull');
  const why = 'is present with pull policy of Never but does not have the proper credentials to access the image';
  assert.is(reported.splice(0)[0], `Warning ErrImageNeverPull: Container image ${name} ${why}`);
  assert.is(await ensure('one', 'IfNotPresent'), 'ErrImagePull');
  const missing = 'Unable to retrieve some image pull secrets (one); attempting to pull the image may not succeed.';
  assert.equal(reported.slice(0, 2), [
    `Normal Pulling: Pulling image ${name}`,
    `Warning FailedToRetrieveImagePullSecret: ${missing}`,
  ]);
});

test("a registry's request to back off is honored, and its reason reported", async () => {
  const clock = new ManualClock();
  let requests = 0;
  const pull = async () => {
    requests++;
    throw new ImageError('ImagePull', 'too many requests', { retryAfterMs: requests === 1 ? 60_000 : 3_600_000 });
  };
  const events = { record: () => undefined };
  const puller = new ImagePuller({
    readStandIn: async () => ({}),
    images: { pull } as unknown as ImageStore,
    secret: () => undefined,
    events,
    clock,
  });
  const pod = { metadata: { name: 'p' }, spec: { containers: [] } } as unknown as Pod;
  const outcome = async () => {
    const error = await puller
      .ensure(pod, { reference: 'a', policy: 'Always' }, new AbortController().signal)
      .catch((thrown) => thrown);
    assert.instance(error, ContainerWaiting);
    return [error.reason, error.message, error.retryAtMs - clock.wallMs()];
  };
  assert.equal(await outcome(), ['ErrImagePull', 'too many requests', 1_000]);
  await clock.advance(20_000);
  assert.equal(await outcome(), ['ImagePullBackOff', 'Back-off pulling image "a": ErrImagePull: too many requests', 40_000]);
  await clock.advance(40_000);
  assert.is((await outcome())[0], 'ErrImagePull');
  assert.equal((await outcome())[2], 300_000, 'not for ever');
  assert.is(requests, 2);
});

test('a pod that was made because its tag has moved needs the image to which it has', async () => {
  const old = { id: 'old', digests: ['docker.io/library/web@sha256:1'], sizeBytes: 5 } as unknown as Image;
  const newer = { ...old, id: 'newer', digests: ['docker.io/library/web@sha256:2'] };
  let present = old;
  const images = {
    find: async () => present,
    isOpenTo: () => true,
    pull: async () => {
      present = newer;
      return newer;
    },
    progress: () => undefined,
  } as unknown as ImageStore;
  const events = { record: () => undefined };
  const puller = new ImagePuller({
    readStandIn: async () => ({}),
    images,
    secret: () => undefined,
    events,
    clock: new ManualClock(),
  });
  const idFor = async (digest: string | undefined, policy: string) => {
    const annotations = digest ? { 'kontiki.io/image-digests': JSON.stringify({ 'web:1': digest }) } : {};
    const pod = { metadata: { name: 'p', annotations }, spec: { containers: [] } } as unknown as Pod;
    return (await puller.ensure(pod, { reference: 'web:1', policy }, new AbortController().signal)).id;
  };
  assert.is(await idFor(undefined, 'IfNotPresent'), 'old');
  assert.is(await idFor(old.digests[0], 'IfNotPresent'), 'old');
  assert.is(await idFor(newer.digests[0], 'Never'), 'old');
  assert.is(await idFor(newer.digests[0], 'IfNotPresent'), 'newer');
});

test.run();
