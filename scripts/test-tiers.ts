/** Divides the tests into tier 1, which must stay quick, and tier 2. */
import { type Kind, type Suite, withFiles } from './suites.ts';

type Tier = 1 | 2;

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
  'test/unit/compose-engine/compatibility.test.ts',
  'test/unit/compose-engine/killed-releases.test.ts',
  'test/unit/compose-engine/rules.test.ts',
  'test/unit/compose-engine/versions.test.ts',
  'test/unit/cli/full-restore/plan.test.ts',
  'test/unit/cli/migrate/copy.test.ts',
  'test/unit/cli/migrate/import.test.ts',
  'test/unit/cli/migrate/volume-plan.test.ts',
  'test/unit/cli/nodes/upgrade-check.test.ts',
  'test/unit/cli/terminal/closed-pipe.test.ts',
  'test/unit/cluster/backup/recovery/linux/recover.test.ts',
  'test/unit/cluster/gitops/git/repositories.test.ts',
  'test/unit/cluster/gitops/helm/controller.test.ts',
  'test/unit/cluster/gitops/manifests.test.ts',
  'test/unit/cluster/gitops/pruning/confirmation.test.ts',
  'test/unit/cluster/gitops/pruning/incomplete-sources.test.ts',
  'test/unit/cluster/gitops/pruning/random-edits.test.ts',
  'test/unit/cluster/problems/views.test.ts',
  'test/unit/consensus/log-damage.test.ts',
  'test/unit/controllers/compose-rollback/standby.test.ts',
  'test/unit/controllers/cronjob/cron-jobs.test.ts',
  'test/unit/controllers/csi/csi.test.ts',
  'test/unit/controllers/endless-pods.test.ts',
  'test/unit/controllers/growth.test.ts',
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
  'test/unit/lib/process/source-lines.test.ts',
  'test/unit/machinery/patches/apply/field-set.test.ts',
  'test/unit/machinery/schemas/type-file.test.ts',
  'test/unit/release/runner.test.ts',
  'test/unit/scheduler/devices/whole-cluster.test.ts',
  'test/unit/storage/replication/slow-replicas.test.ts',
  'test/unit/store/cold-records.test.ts',
  'test/unit/store/disk.test.ts',
  'test/unit/transport/random-streams.test.ts',
  'test/unit/transport/relay.test.ts',
  'test/unit/why/what-if/what-if-holds.test.ts',
];

/** A suite with slow tests has a part in each tier. A run of both tiers leaves it whole, which saves a process. */
export function suitesOfTier(tier: Tier, suites: readonly Suite[]): Suite[] {
  return suites.flatMap((suite) => {
    const suiteTier = tier2Kinds.includes(suite.kind) ? 2 : 1;
    if (suite.files.length === 0) return suiteTier === tier ? [suite] : [];

    const files = suite.files.filter((file) => (slowTests.includes(file) ? 2 : suiteTier) === tier);
    return files.length > 0 ? [withFiles(suite, files)] : [];
  });
}
