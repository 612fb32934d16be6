/** Divides the tests into tier 1, which must stay quick, tier 2, and those that only `npm run test:long -- system` runs. */
import { type Kind, type Suite, withFiles } from './suites.ts';

type Tier = 1 | 2 | 'long';

const tier2Kinds: Kind[] = ['cluster-simulator', 'system'];

/**
 * Files that take several CPU seconds each (see TEST_TIMES). They need no root, but are in tier 2, so that tier 1 stays within 8 CPU minutes.
 * The main tests of consensus, the API server, workloads and the scheduler stay in tier 1, whatever they take.
 */
export const slowTests = [
  'test/simulator/backups/simulation.test.ts',
  'test/simulator/raft/simulation.test.ts',
  'test/simulator/raft/witness.test.ts',
  'test/simulator/volumes/simulation.test.ts',
  'test/unit/api/custom-resources/serving.test.ts',
  'test/unit/api/history/history.test.ts',
  'test/unit/api/history/random-namespaces.test.ts',
  'test/unit/api/history/restore-plan.test.ts',
  'test/unit/api/history/trashed-volumes.test.ts',
  'test/unit/api/reads/bundled-watch.test.ts',
  'test/unit/api/reads/large-objects.test.ts',
  'test/unit/api/upstream/upstream.test.ts',
  'test/unit/backup/points/points.test.ts',
  'test/unit/backup/volumes/failing-target.test.ts',
  'test/unit/backup/volumes/series.test.ts',
  'test/unit/compose-engine/roles.test.ts',
  'test/unit/compose-engine/versions.test.ts',
  'test/unit/restore-engine/plan.test.ts',
  'test/unit/restore-engine/round-trip.test.ts',
  'test/unit/migrate-engine/copy.test.ts',
  'test/unit/migrate-engine/import.test.ts',
  'test/unit/migrate-engine/volume-plan.test.ts',
  'test/unit/cli/nodes/upgrade-check.test.ts',
  'test/unit/cli/terminal/closed-pipe.test.ts',
  'test/unit/cluster/backup/recovery/linux/recover.test.ts',
  'test/unit/cluster/gitops/git/repositories.test.ts',
  'test/unit/cluster/gitops/helm/controller.test.ts',
  'test/unit/cluster/gitops/manifests.test.ts',
  'test/unit/cluster/gitops/pruning/confirmation.test.ts',
  'test/unit/cluster/gitops/pruning/incomplete-sources.test.ts',
  'test/unit/cluster/gitops/pruning/random-edits.test.ts',
  'test/unit/consensus/log-damage.test.ts',
  'test/unit/controllers/compose-rollback/standby.test.ts',
  'test/unit/controllers/cronjob/cron-jobs.test.ts',
  'test/unit/controllers/csi/csi.test.ts',
  'test/unit/controllers/endless-pods.test.ts',
  'test/unit/controllers/horizontal-pod-autoscaler/autoscalers.test.ts',
  'test/unit/controllers/job/jobs.test.ts',
  'test/unit/controllers/persistent-volume/persistent-volumes.test.ts',
  'test/unit/controllers/random-objects.test.ts',
  'test/unit/controllers/random-workloads.test.ts',
  'test/unit/controllers/restarts.test.ts',
  'test/unit/controllers/restart-on-change/restart-on-change.test.ts',
  'test/unit/controllers/token-cleaner/token-cleaner.test.ts',
  'test/unit/controllers/unready-backends.test.ts',
  'test/unit/controllers/volume-replicas/shared-volumes.test.ts',
  'test/unit/daemon/leader/run-controllers.test.ts',
  'test/unit/daemon/linux/crash-watch.test.ts',
  'test/unit/input-growth/growth.test.ts',
  'test/unit/lib/process/source-lines.test.ts',
  'test/unit/machinery/patches/apply/field-set.test.ts',
  'test/unit/machinery/schemas/type-file.test.ts',
  'test/unit/scheduler/devices/whole-cluster.test.ts',
  'test/unit/storage/replication/slow-replicas.test.ts',
  'test/unit/store/cold-records.test.ts',
  'test/unit/store/disk.test.ts',
  'test/unit/transport/random-streams.test.ts',
  'test/unit/transport/relay.test.ts',
  'test/unit/what-if/what-if-holds.test.ts',
];

/**
 * Files that cost CI too much. Most run a scenario on a cluster of their own, and a cheaper test of the same rules stays in a tier.
 * docs/contributing/testing.md says after which changes to run them.
 */
export const longOnlyTests = [
  'test/simulator/cluster/tests/agent.test.ts',
  'test/simulator/cluster/tests/replica-leases.test.ts',
  'test/simulator/cluster/tests/state-budget.test.ts',
  'test/system/chaos/registry.test.ts',
  'test/system/clients/operator.test.ts',
  'test/system/clients/page-failover.test.ts',
  'test/system/cluster/other-systems.test.ts',
  'test/system/compose/behavior.test.ts',
  'test/system/compose/daily-use.test.ts',
  'test/system/compose/deploy-page.test.ts',
  'test/system/compose/releases.test.ts',
  'test/system/differential/migration.test.ts',
  'test/system/gitops/programs.test.ts',
  'test/system/gitops/secret-exposure.test.ts',
  'test/system/images/sharing.test.ts',
  'test/system/images/weekly-updates.test.ts',
  'test/system/joining/home-network.test.ts',
  'test/system/joining/identity.test.ts',
  'test/system/joining/member-add.test.ts',
  'test/system/joining/public-server.test.ts',
  'test/system/kubectl/kinds.test.ts',
  'test/system/lab/firewall.test.ts',
  'test/system/lab/interrupt.test.ts',
  'test/system/lab/last-replica.test.ts',
  'test/system/lab/migration-data.test.ts',
  'test/system/lab/newcomer.test.ts',
  'test/system/lab/volume-backups.test.ts',
  'test/system/lab/volume-trash.test.ts',
  'test/system/lab/witness.test.ts',
  'test/system/manual/quick-start.test.ts',
  'test/system/membership/membership.test.ts',
  'test/system/network-probe/probe.test.ts',
  'test/system/network/acme.test.ts',
  'test/system/network/firewall.test.ts',
  'test/system/network/ipv6-only.test.ts',
  'test/system/network/mesh.test.ts',
  'test/system/protection/cluster.test.ts',
  'test/system/released/package.test.ts',
  'test/system/replicas/disks.test.ts',
  'test/system/replicas/faults.test.ts',
  'test/system/replicas/restore.test.ts',
  'test/system/sites/three-sites.test.ts',
  'test/system/sites/witness.test.ts',
  'test/system/vm/node.test.ts',
  'test/system/why/reports.test.ts',
  'test/unit/compose-engine/killed-releases.test.ts',
  'test/unit/compose-engine/rules.test.ts',
  'test/unit/controllers/growth.test.ts',
  'test/unit/release/runner.test.ts',
];

function tierOf(file: string, kind: Kind): Tier {
  if (longOnlyTests.includes(file)) return 'long';
  return tier2Kinds.includes(kind) || slowTests.includes(file) ? 2 : 1;
}

/** Each suite with only its files of these tiers. The static checks are in tier 1. */
export function suitesOfTiers(tiers: readonly Tier[], suites: readonly Suite[]): Suite[] {
  return suites.flatMap((suite) => {
    if (suite.files.length === 0) return tiers.includes(1) ? [suite] : [];

    const files = suite.files.filter((file) => tiers.includes(tierOf(file, suite.kind)));
    return files.length > 0 ? [withFiles(suite, files)] : [];
  });
}
