/** CNI plugin calls, against strict fakes that enforce the specification and fail in every way. */
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { Attachments } from '../../../../src/network/cni/attachments.ts';
import { type Attachment, collect, planAttachment, status } from '../../../../src/network/cni/network-calls.ts';
import { cniVersions, parseNetwork } from '../../../../src/network/cni/network-list.ts';
import { interfacesOf } from '../../../../src/network/cni/result.ts';
import { test } from '../../../support/uvu.ts';
import { StrictPlugins } from './strict-plugins.ts';

let strict: StrictPlugins;
test.before.each(() => {
  strict = new StrictPlugins('link', 'tune', 'old');
});
test.after.each(() => strict.remove());

function listOf(config: object, ...types: string[]) {
  const plugins = types.map((type) => ({ type, capabilities: { mac: type === 'link' } }));
  return parseNetwork(JSON.stringify({ name: 'net', plugins, ...config }), 'test');
}
function plan(config: object, ...types: string[]): Promise<Attachment> {
  const capabilities = { mac: '02:00:00:00:00:09', ips: [] };
  const parameters = { containerId: 'pod', netnsFile: '/some/netns', interface: 'net1', args: '', capabilities };
  return planAttachment(strict.plugins, listOf(config, ...types), parameters);
}
const usual = () => plan({ cniVersion: '1.0.0' }, 'link', 'tune');
const open = () => new Attachments({ plugins: strict.plugins, dir: join(strict.dir, 'pods'), logger: silentLogger });
const messageOf = (call: Promise<unknown>) => call.then(String, (error: Error) => error.message);

test('plugins of every version are called in order, get each other’s results, and are undone in reverse', async () => {
  for (const cniVersion of cniVersions) {
    strict.calls.length = 0;
    const attachments = open();
    const [made] = await attachments.attach('pod', [await plan({ cniVersion }, 'link', 'tune')]);
    assert.equal(
      interfacesOf(made!.result, 'net1').map(({ name, ips }) => [name, ips]),
      [['net1', ['10.9.0.5']]],
    );
    await attachments.check();
    await attachments.detach('pod');
    const isChecked = cniVersions.indexOf(cniVersion) >= cniVersions.indexOf('0.4.0');
    const checks = isChecked ? ['CHECK link net1', 'CHECK tune net1'] : [];
    assert.equal(strict.calls, ['ADD link net1', 'ADD tune net1', ...checks, 'DEL tune net1', 'DEL link net1'], cniVersion);
    assert.is(strict.made.size, 0);
  }
});

test('the newest version counts that runtime, configuration and all plugins speak', async () => {
  const all = { cniVersion: '0.3.1', cniVersions: [...cniVersions, '9.0.0'] };
  assert.is((await plan(all, 'link', 'tune')).version, '1.1.0');
  assert.is((await plan(all, 'link', 'old')).version, '0.4.0');
});

test('a plugin that fails leaves nothing, and its words are passed on', async () => {
  const attachments = open();
  const words = {
    'no device is free': 'no device is free',
    crash: 'killed by SIGKILL',
    babble: 'its output is not JSON: all is well',
    hang: 'timed out after 60000 ms',
  };
  for (const [fault, message] of Object.entries(words)) {
    strict.faults.set('tune ADD', fault);
    assert.is(await messageOf(attachments.attach('pod', [await usual()])), `network net: CNI plugin tune: ${message}`);
    assert.is(strict.made.size, 0);
  }
  strict.faults.clear();
  await attachments.attach('pod', [await usual()]);
  assert.is(strict.made.size, 2);
});

test('a removal is repeated until it succeeds, by the next agent too', async () => {
  const first = open();
  await first.attach('pod', [await usual()]);
  strict.faults.set('link DEL', 'busy');
  await first.detach('pod');
  await first.retry();
  const second = open();
  await second.adopt(new Set());
  assert.equal([...strict.made.keys()], ['link pod net1']);
  strict.faults.clear();
  await second.retry();
  assert.equal([strict.made.size, second.all().size], [0, 0]);
  const requested = strict.calls.length;
  await second.retry();
  assert.is(strict.calls.length, requested, 'that was all');
});

test('an agent that dies while plugins work leaves its successor what it needs', async () => {
  strict.faults.set('tune ADD', 'wait').set('tune DEL', 'the agent is gone');
  const stop = new AbortController();
  const dying = open().attach('pod', [await usual()], stop.signal);
  while (strict.calls.at(-1) !== 'ADD tune net1') await new Promise(setImmediate);
  stop.abort(new Error('the agent dies'));
  assert.is(await messageOf(dying), 'the agent dies');
  assert.is(strict.made.size, 1);
  strict.faults.clear();
  await open().adopt(new Set());
  assert.is(strict.made.size, 0);
});

test('a pod that starts again after a removal has failed is connected once, and stays', async () => {
  const attachments = open();
  await attachments.attach('pod', [await usual()]);
  strict.faults.set('link DEL', 'busy');
  await attachments.detach('pod');
  assert.match(await messageOf(attachments.attach('pod', [await usual()])), 'busy');
  strict.faults.clear();
  await attachments.attach('pod', [await usual()]);
  await attachments.retry();
  assert.is(strict.made.size, 2);
});

test('plugins that were uninstalled do not hold up the end of a pod', async () => {
  const attachments = open();
  await attachments.attach('pod', [await usual()]);
  strict.uninstall('tune');
  await attachments.detach('pod');
  assert.is(attachments.all().size, 0);
  assert.is(strict.calls.at(-1), 'DEL link net1');
});

test('a network reports its readiness, and frees orphaned attachments', async () => {
  const list = listOf({ cniVersion: '1.1.0' }, 'link', 'tune');
  await status(strict.plugins, list);
  strict.faults.set('tune STATUS', 'the daemon is away');
  assert.match(await messageOf(status(strict.plugins, list)), /the daemon is away$/);
  await collect(strict.plugins, list, [{ containerId: 'pod', interface: 'eth0' }]);
  assert.equal(strict.valid, [{ containerID: 'pod', ifname: 'eth0' }]);
  const before = strict.calls.length;
  await collect(strict.plugins, listOf({ cniVersion: '1.1.0', disableGC: true }, 'link'), []);
  await collect(strict.plugins, listOf({ cniVersion: '1.0.0' }, 'link'), []);
  assert.is(strict.calls.length, before);
});

test.run();
