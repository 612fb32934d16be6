/** Exec hooks and probes: their streams, and what follows from their exit status. */
import { readdirSync } from 'node:fs';
import { type Behavior, idle, shellPod } from './behavior.ts';

const action = (script: string) => ({ exec: { command: ['sh', '-ec', script] } });
const probe = (script: string) => ({ ...action(script), periodSeconds: 2, timeoutSeconds: 200 });
/** It writes more than a pipe holds, and more than the node keeps. */
const usingStreams = (name: string) => `cat /dev/stdin; seq 30000 >/dev/stdout; seq 30000 >/dev/stderr; touch /reports/${name}`;

export const handlers: Behavior = {
  title: 'hooks and probes',
  subjects: [
    shellPod(
      'handlers',
      idle,
      {
        securityContext: { runAsUser: 1000 },
        lifecycle: { postStart: action(usingStreams('post-start')), preStop: action(usingStreams('pre-stop')) },
        startupProbe: probe(usingStreams('probe')),
      },
      { terminationGracePeriodSeconds: 200 },
    ),
    shellPod('failing-hook', 'exec sleep 1000', { lifecycle: { postStart: action('exit 3') } }),
    shellPod('failing-probe', idle, { readinessProbe: probe('echo output; echo error >&2; exit 3') }),
    shellPod('killed-probe', idle, { readinessProbe: probe('printf partial; kill -KILL $$$$') }),
    shellPod('slow-probe', idle, { readinessProbe: { ...probe('sleep 1000'), timeoutSeconds: 1 } }),
  ],

  async *run(user) {
    await user.ready('handlers');
    yield ['the log of a container with handlers', await user.kubectl(['logs', 'handlers'])];
    await user.node.kubectl('delete', 'pod', 'handlers');
    yield ['the handlers that reached their end', readdirSync(user.dir).sort()];

    yield ['failing-hook', [(await user.warning('failing-hook')).reason, await user.ended('failing-hook')]];
    for (const pod of ['failing-probe', 'killed-probe']) {
      const { reason, message } = await user.warning(pod);
      yield [pod, [reason, message.trimEnd()]];
    }
    yield ['slow-probe', (await user.warning('slow-probe')).reason];
  },
};
