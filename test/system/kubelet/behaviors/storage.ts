/** hostPath volumes whose mounts propagate, vanish or hang. The mounts exist only in the node's own mount namespace. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { Subject } from '../generator.ts';
import { waitMs } from '../nodes.ts';
import { awaiting, type Behavior, idle, shellPod, type User } from './behavior.ts';

const hostArgs = ({ node, dir }: User, script: string) => [...node.mountArgs, 'sh', '-ec', `cd "$0"; ${script}`, dir];
const onHost = (user: User, script: string) => execFileSync('nsenter', hostArgs(user, script), { encoding: 'utf8' });

function mounting(user: User, name: string, dir: string, mount: object = {}): Subject {
  const container = { securityContext: { privileged: true }, volumeMounts: [{ name: 'data', mountPath: '/data', ...mount }] };
  return shellPod(name, idle, container, {
    volumes: [{ name: 'data', hostPath: { path: join(user.dir, dir), type: 'Directory' } }],
  });
}

async function* propagation(user: User): ReturnType<Behavior['run']> {
  onHost(user, 'for type in shared private; do mkdir $type; mount -t tmpfs --make-$type tmpfs $type; done');
  const modes = ['HostToContainer', 'Bidirectional'];
  const podsOn = (dir: string) =>
    modes.map((mode) => mounting(user, `${dir}-${mode.toLowerCase()}`, dir, { mountPropagation: mode }));
  await user.create(...podsOn('shared'), ...podsOn('private'));

  for (const { name } of podsOn('shared')) {
    await user.ready(name);
    onHost(user, `mkdir shared/${name}; cd shared/${name}; mkdir host pod; mount -t tmpfs tmpfs host; touch host/file`);
    const inPod = await user.exec(name, `cd /data/${name}; mount -t tmpfs tmpfs pod; touch pod/file; ls host`);
    yield [name, { inPod, onHost: onHost(user, `ls shared/${name}/pod`) }];
  }

  for (const { name } of podsOn('private')) {
    const state = await user.status(name, ({ ready, state }) =>
      ready ? 'Running' : state?.waiting?.message && state.waiting.reason,
    );
    yield [name, [state, (await user.warning(name)).reason]];
  }
}

async function* vanishing(user: User): ReturnType<Behavior['run']> {
  onHost(user, 'mkdir deleted disk; mount -t tmpfs tmpfs disk; mkdir disk/data; touch disk/data/old');
  await user.create(mounting(user, 'deleted', 'deleted'), mounting(user, 'unmounted', 'disk/data'));
  for (const pod of ['deleted', 'unmounted']) await user.ready(pod);

  onHost(user, 'rmdir deleted; umount --lazy disk');
  for (const pod of ['deleted', 'unmounted'])
    yield [`a volume that was ${pod}`, await user.exec(pod, 'touch /data/new; ls /data')];

  await user.create(mounting(user, 'too-late', 'disk/data'));
  yield ['a new pod on a vanished volume', [(await user.warning('too-late')).reason, onHost(user, 'ls disk')]];
}

/** A FUSE mount whose server never responds. Its calls fail once the input has ended. */
const hungMount = `mkdir nas; exec 3<>/dev/fuse
  mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0,allow_other nas nas
  echo mounted; cat; exec 3>&-; umount --lazy nas`;

async function* hanging(user: User): ReturnType<Behavior['run']> {
  await user.ready('bystander');
  const server = spawn('nsenter', hostArgs(user, hungMount), { stdio: ['pipe', 'pipe', 'inherit'] });
  const ended = once(server, 'exit');
  try {
    await once(server.stdout, 'data', { signal: AbortSignal.timeout(waitMs) });
    // More than Node.js has threads for file calls.
    const stuck = Array.from({ length: 5 }, (_, index) => mounting(user, `stuck-${index}`, `nas/${index}`));
    await user.create(...stuck, shellPod('newcomer', 'echo started'));

    yield ['a new pod beside a hung mount', [await user.ended('newcomer'), await user.kubectl(['logs', 'newcomer'])]];
    yield ['an exec beside a hung mount', await user.exec('bystander', 'echo answer')];
    user.signal('crash');
    yield ['a crash beside a hung mount', await user.ended('bystander')];
    yield ['a pod on a hung mount', await user.status('stuck-0', ({ state }) => state?.waiting?.reason)];
  } finally {
    server.stdin.end();
    await ended;
  }
}

export const storage: Behavior = {
  title: 'mounts that propagate, vanish or hang',
  subjects: [shellPod('bystander', `${awaiting('crash')}; exit 3`)],

  async *run(user) {
    yield* propagation(user);
    yield* vanishing(user);
    yield* hanging(user);
  },
};
