/** The fields of an image's configuration that show only in what a container does. generator.ts has the others. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Subject, setOf } from '../generator.ts';
import { type Behavior, idle, shellPod, until } from './behavior.ts';

const subject = (name: string, imageConfig: object, container = {}): Subject => ({ name, spec: {}, container, imageConfig });
const declaring = (paths: string[], pod: Subject): Subject => ({ ...pod, imageConfig: { Volumes: setOf(paths) } });

const commandLine = { Entrypoint: ['echo', 'entrypoint', '$(FROM_IMAGE)'], Cmd: ['cmd', '$$'] };
const mountingAt = (mountPath: string) =>
  [{ volumeMounts: [{ name: 'own', mountPath }] }, { volumes: [{ name: 'own', emptyDir: {} }] }] as [object, object];
const overlay = 'cd /tmp; mkdir l u w m; mount -t overlay -o lowerdir=l,upperdir=u,workdir=w overlay m && echo mounted';

const oneOffs = [
  subject('entrypoint-and-cmd', commandLine),
  subject('own-args', commandLine, { args: ['args'] }),
  subject('own-command', commandLine, { command: ['echo', 'command'] }),
  subject('empty-entrypoint', { Entrypoint: [''], Cmd: ['echo', 'cmd'] }),
  subject('missing-program', { Cmd: ['missing'] }),
  subject('no-command', { Cmd: null }),
  subject('user-with-group', { User: 'app:staff', Cmd: ['id', '-g'] }),
  subject('unknown-user', { User: 'unknown' }),
  declaring(['/tmp'], shellPod('overlay-in-volume', overlay, { securityContext: { privileged: true } })),
  declaring(['/image/data'], shellPod('mount-at-volume', 'ls /image/data', ...mountingAt('/image/data/'))),
  declaring(['/image/data'], shellPod('mount-in-volume', 'ls -R /image/data', ...mountingAt('/image/data/inner'))),
  declaring(['/image/data'], shellPod('mount-above-volume', 'ls /image', ...mountingAt('/image'))),
  declaring(['/image/data/file'], shellPod('file-as-volume', 'cat /image/data/file')),
  declaring(['/sys/fs/cgroup'], shellPod('cgroups-as-volume', 'ls /sys/fs/cgroup | grep -q . && echo visible; true')),
];

const restarting = `ls /image/data; touch /image/data/new; mkdir /reports/ran 2>/dev/null && exit 1; true`;
const trapping = `trap 'echo 37 >/reports/signal; exit' 37; touch /reports/signal; echo trapped; ${idle}`;

export const images: Behavior = {
  title: "an image's command, user, stop signal and volumes",
  subjects: [
    declaring(['/image/data'], shellPod('restarting', restarting, {}, { restartPolicy: 'OnFailure' })),
    { ...shellPod('trapping', trapping, {}, { terminationGracePeriodSeconds: 200 }), imageConfig: { StopSignal: 'SIGRTMIN+3' } },
    ...oneOffs,
  ],

  async *run(user) {
    for (const { name } of oneOffs) {
      const reason = await user.status(
        name,
        ({ state }) => state?.terminated?.reason ?? /^Create.*/.exec(state?.waiting?.reason ?? '')?.[0],
      );
      yield [name, reason === 'Completed' ? await user.node.kubectl('logs', name) : reason];
    }

    await until('the trap', async () => (await user.kubectl(['logs', 'trapping'])).stdout);
    await user.node.kubectl('delete', 'pod', 'trapping');
    yield ['the stop signal', readFileSync(join(user.dir, 'signal'), 'utf8')];

    await user.status('restarting', ({ state }) => state?.terminated?.exitCode === 0);
    yield ['a volume after a restart', await user.kubectl(['logs', 'restarting'])];
  },
};
