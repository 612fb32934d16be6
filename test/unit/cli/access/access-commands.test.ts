/** Kubeconfigs and backups that are written to a full disk. */
import { existsSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { Readable } from 'node:stream';
import * as assert from 'uvu/assert';
import { download } from '../../../../src/cli/terminal/download.ts';
import { errorCode, errorMessage } from '../../../../src/lib/errors.ts';
import { test } from '../../../support/uvu.ts';
import { kubeconfigOf, type World, withMockApi } from '../../machinery/commands/kubeconfig/mock-api.ts';
import { printed } from '../printed.ts';

const issued = { kubeconfig: 'kind: Config\n' };

const run = ({ write, cluster }: World, line: string) =>
  printed(...line.split(' '), '--kubeconfig', write('config', kubeconfigOf('mine', cluster, { token: 'a' }))).catch(errorMessage);

test("a kubeconfig's space is taken before it is issued, and the file has nothing else", () => {
  let [file, reserved] = ['', 0];
  const respond = () => {
    reserved = statSync(file).size;
    return issued;
  };
  return withMockApi(respond, async (world) => {
    file = `${world.dir}/carl`;
    await run(world, `access add carl --role view -o ${file}`);
    assert.ok(reserved >= 8_192);
    assert.is(readFileSync(file, 'utf8'), issued.kubeconfig);
  });
});

test('if an issued kubeconfig cannot be saved, the error names the file and how to go on', () => {
  let file = '';
  const respond = () => {
    rmSync(file);
    symlinkSync('/dev/full', file);
    return issued;
  };
  return withMockApi(respond, async (world) => {
    file = `${world.dir}/carl`;
    const message = await run(world, `access add carl --role view -o ${file}`);
    for (const part of [file, 'kontiki access renew carl']) assert.match(message, part);
    assert.not.ok(existsSync(file));
  });
});

test("a full disk is reported with the file's name", () =>
  withMockApi(issued, async (world) => {
    assert.match(await run(world, 'kubeconfig --file /dev/full'), '/dev/full');
    const bytes = async () => Readable.from([Buffer.from('backup')]);
    assert.match(await download('/dev/full', bytes).then(String, errorMessage), '/dev/full');
  }));

/** The responses to the calls of `access revoke`, in their order. */
function revoking(result: object) {
  const responses = [[], { items: [], olderNodes: [] }, { certificates: 0, bindings: 0, ...result }];
  return () => responses.shift()!;
}

test('revoking an unknown name fails', () =>
  withMockApi(revoking({ isUnknown: true }), async (world) => {
    const words = ['access', 'revoke', 'anne', '--yes', '--kubeconfig'];
    const revocation = printed(...words, world.write('config', kubeconfigOf('mine', world.cluster, { token: 'a' })));
    assert.is(await revocation.catch(errorCode), 'CommandFailed');
    assert.is(world.asked.length, 3);
  }));

test('a revocation prints the commands for the bindings that stay', () => {
  const own = { name: 'a b', namespace: 'blog', user: 'ann', role: 'view', isShared: false };
  const shared = { name: 'team', user: 'ann', role: 'view', isShared: true };
  return withMockApi(revoking({ keptBindings: [own, shared] }), async (world) => {
    assert.equal((await run(world, 'access revoke ann --yes')).match(/kubectl .*/g), [
      "kubectl delete rolebinding 'a b' -n blog",
      "kubectl edit clusterrolebinding 'team'",
    ]);
  });
});

test('a user who may not list issued credentials gets the same reason as for certificates', () =>
  withMockApi({ kind: 'Status', status: 'Failure', code: 403, reason: 'Forbidden', message: 'no' }, async (world) => {
    assert.is(await run(world, 'access list --issued'), await run(world, 'access list'));
  }));

test.run();
