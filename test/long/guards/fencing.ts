/** Guards that keep a pod from running twice, and a cluster from losing its only vote. */
import { type GuardedFile, guarded } from './mutation.ts';

export const fencingGuards: GuardedFile[] = [
  guarded(
    'gossip/lease.ts',
    ['unit/gossip/lease'],
    [
      [
        'a node counts as fenced a second early',
        'this.#formerEnd()) + fencedAfterMs',
        'this.#formerEnd()) + fencedAfterMs - 1_000',
      ],
      ['a new leader ignores the grants of its predecessor', '?? this.#formerEnd())', '?? -fencedAfterMs)'],
      [
        'a lease counts from its grant',
        'this.#extend(request.atMs, forMs)',
        'this.#extend(this.#leaseClock.monotonicMs(), forMs)',
      ],
      ['any peer can grant a lease', 'request?.leader === from', 'request'],
      ['a leader without quorum grants leases', 'await consensus.confirmLeadership(timeout.signal);', ''],
      [
        'a node that died during the round gets a lease',
        'if (isDead(to)) return;',
        'if (isDead(to)) return this.#sendGrant(to, number);',
      ],
      ['an early grant has the full length', '- (this.#leaseClock.monotonicMs() - this.#confirmed.atMs)', ''],
    ],
  ),
  guarded(
    'agent/fencing/lease-watch.ts',
    ['unit/agent/fencing/lease-watch'],
    [
      ['a late answer extends the lease', 'requestedMs + remainingMs', 'clock.monotonicMs() + remainingMs'],
      ['a lapse of the lease goes unnoticed', 'if (hasLapsed && this.held)', 'if (false)'],
      ['a node with peers grants itself a lease', 'if (isAlone()) this.#untilMs', 'this.#untilMs'],
    ],
  ),
  guarded(
    'agent/fencing/lease-gate.ts',
    ['unit/agent/fencing/lease-gate'],
    [
      ['pods start with an expired lease', '&& !this.#options.hasExpired?.()', ''],
      ['a new agent without a lease never stops pods', 'if (!this.#held) this.#endAfter(firstLeaseMs);', ''],
      ['pods start although the lease was lost again', 'if (losses !== this.#losses) return;', ''],
      ['pods start before they are confirmed to belong here', 'this.#pods?.catchUp().then(', 'Promise.resolve().then('],
    ],
  ),
  guarded(
    'agent/fencing/pod-fence.ts',
    ['unit/agent/fencing/pod-fence'],
    [
      ['one of several replica leases suffices', 'this.#leasedFiles.every(', 'this.#leasedFiles.some('],
      ['a pod without replica leases is spared', 'this.#leasedFiles.length > 0 &&', ''],
      ['replica leases spare a pod that asks to be stopped', "|| ownPolicyOf(pod) === 'Stop'", ''],
      [
        'replica leases spare a pod with a CSI volume',
        '|| driverVolumes.hasAttached(this.#context.uid)) return [];',
        ') return [];',
      ],
      ['an agent that knows no volumes does not fence', 'this.#leasedFiles.length > 0 ||', ''],
      ['the lease guard does not learn of a pod', 'if (this.#needsLease) leaseGuard', 'if (false) leaseGuard'],
      ['a revocation is confirmed without a lease', '&& this.#parts.gate.held && !this.#isConfirming', '&& !this.#isConfirming'],
    ],
  ),
  guarded(
    'host/linux/perl/lease-guard.pl',
    ['system/host/lease-guard'],
    [
      ['the longest replica lease counts', 'sort { $a <=> $b }', 'sort { $b <=> $a }'],
      ['the next lease of the node saves a spared pod', 'map { /^(.+)\\.spared$/ } @names', '()'],
      ['a stopped daemon leaves a disk mounted', 'unmount(@fenced);', ''],
      ['an announced downtime outlasts the return of the daemon', '$expected ne $returned_from &&', ''],
    ],
  ),
  guarded(
    'machinery/pods/lease-loss.ts',
    ['unit/controllers/fencing/plan', 'unit/agent/fencing/pod-fence'],
    [
      ['a pod with an attached volume may run twice', 'if (hasAttached) return true;', ''],
      ['a revoked exemption stays in force', "&& exemptionOf(pod) !== 'Revoked'", ''],
    ],
  ),
  guarded(
    'controllers/fencing/plan.ts',
    ['unit/controllers/fencing/plan'],
    [
      ['the leader ends an exemption without the node', "exemptionOf(pod) && 'Revoked'", 'undefined'],
      ['a replicated volume ties its pod to a node', '!mayFailOver(volume, pod)', 'true'],
      ['an exemption overrides the policy of the pod', '!ownPolicyOf(pod) &&', ''],
    ],
  ),
  guarded(
    'controllers/fencing/node-ties.ts',
    ['simulator/cluster/tests/fencing'],
    [["the scheduler's choice ties a pod to its node", 'nodeName: template?.nodeName', 'nodeName: pod.spec?.nodeName']],
  ),
  guarded(
    'controllers/stopped-nodes.ts',
    ['unit/controllers/stopped-nodes'],
    [
      ['a dead node counts as fenced at once', '?.fenced === true', "?.verdict === 'dead'"],
      ['a node with heartbeats counts as out of service', "&& nodeHealth.get(name)?.verdict !== 'alive'", ''],
      ['a deleted Node counts as stopped at once', 'sinceMs + graceMs - nowMs', '0'],
    ],
  ),
  guarded(
    'controllers/pod-gc/plan.ts',
    ['unit/controllers/pod-gc/plan'],
    [
      ['an exempt pod is replaced while it may run', '!mayRunUnfenced(pod) &&', ''],
      ['a pod is replaced before its node is fenced', 'node.isFenced(nodeName) && stopsWithLease', 'stopsWithLease'],
      ['deleting a Node replaces pods that still run', 'runsAtMostOnce(pod) && node.mayRun(nodeName)', 'false'],
    ],
  ),
  guarded(
    'machinery/volumes/outside-writers.ts',
    ['unit/machinery/volumes/outside-writers'],
    [
      ['an unknown volume counts as safe', "return { volume: name, storage: 'unknown' };", 'return undefined;'],
      ['an unknown Deployment counts as a rolling one', '!deployment || deployment.spec', 'deployment?.spec'],
      ['one disk with the opt-in suffices', 'writes.every(isFenced)', 'writes.length === 0 || writes.some(isFenced)'],
      ['a host path counts as safe', 'hostWrite(pod, volume, find) ?? ', ''],
      ['the opt-in counts without an attachment', '&& isAttachedExclusively(volume, [driver])', ''],
    ],
  ),
  guarded(
    'controllers/taint-eviction/index.ts',
    ['simulator/cluster/tests/outside-storage'],
    [['outside storage gets a second writer within seconds', 'return all.map(timed);', 'return all;']],
  ),
  guarded(
    'controllers/pod-gc/plan.ts',
    ['unit/controllers/outside-storage'],
    [
      ['fencing releases a writer of outside storage', '&& !node.writesOutside(pod);', ';'],
      ['a deleted Node releases such a writer early', '|| !node.isLongMissing(nodeName)', ''],
    ],
  ),
  guarded(
    'controllers/csi/attacher/index.ts',
    ['unit/controllers/outside-storage'],
    [
      ['time alone releases a disk', 'isFenced && outside.detachFences(volume)', 'isFenced'],
      ['a disk is taken from a Ready node', 'return isHealthy ||', 'return'],
    ],
  ),
  guarded(
    'agent/pods/graceful-shutdown.ts',
    ['simulator/cluster/tests/outside-storage'],
    [
      ['a shutdown replaces a writer that still runs', "? 'movesOnceStopped' : 'moves'", "? 'moves' : 'moves'"],
      ['a reboot takes a pod from its host path', "if (write?.hostPath) return 'returns';", ''],
    ],
  ),
  guarded(
    'cluster/membership/leave/vote-transfer.ts',
    ['unit/cluster/membership/leave/vote-transfer'],
    [
      ['the successor is not probed', 'await state.peer.call(', 'void Array.of('],
      ['the vote goes to a node that shuts down', 'isReady(node) &&', ''],
      ['the vote goes to a suspect node', "view?.verdict === 'alive' &&", ''],
      ['the vote goes to a daemon that stops', '&& stop?.incarnation !== view.incarnation', ''],
    ],
  ),
];
