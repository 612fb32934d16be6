/** Guards that keep a daemon from rebooting another's host, the quorum or a last replica. Their tests use fakes of the host. */
import { type GuardedFile, guarded } from './mutation.ts';

export const rebootGuards: GuardedFile[] = [
  guarded(
    'cluster/reboot/linux/guard.ts',
    ['unit/cluster/reboot/linux/guard'],
    [
      ["Kontiki's container reboots its host", 'env.KONTIKI_CONTAINER ||', ''],
      ["a local cluster's node asks the init system", "service !== 'systemd' ||", ''],
      ['a daemon in a shell asks the init system', '|| parentPid !== 1', ''],
      ["another namespace's init counts", '?.[1] !== String(pid)', '=== null'],
      ["a container in the host's PID namespace counts as the host", "isSame('/', '/proc/1/root/')", 'true'],
      ["the service's other processes count", `!properties.includes(\`MainPID=\${pid}\`) ||`, ''],
      ['a matching PID suffices', `|| !properties.includes(\`InvocationID=\${env.INVOCATION_ID}\`)`, ''],
    ],
  ),
  guarded(
    'cluster/reboot/linux/own-host.ts',
    ['unit/cluster/reboot/linux/own-host'],
    [['an order bypasses the guard', 'if (refusal) throw', 'if (false) throw']],
  ),
  guarded(
    'cluster/reboot/orders.ts',
    ['unit/cluster/reboot/calls'],
    [
      ['a restored record orders a second reboot', '|| turn.bootId !== facts.bootId', ''],
      ['a node goes down although another has failed since its drain', '|| shutdownObstacle(node, view)', ''],
    ],
  ),
  guarded(
    'cluster/reboot/obstacles.ts',
    ['unit/cluster/reboot/plan', 'unit/cluster/reboot/calls'],
    [
      ['one of two voters is rebooted', 'voters.length > 2', 'voters.length > 1'],
      ['a last replica goes down', '?? lastReplicaObstacle(node, view)', ''],
    ],
  ),
  guarded(
    'cluster/turns.ts',
    ['unit/cluster/reboot/calls'],
    [['an upgrade and reboots start together', '[upgrade.unchanged, reboot.unchanged]', '[]']],
  ),
];
