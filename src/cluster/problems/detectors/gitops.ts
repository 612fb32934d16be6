/** GitOps sources that are not applied or pruned, and failed HelmCharts. */

import { type Problem, problemObject } from '../../../machinery/diagnosis/problems.ts';
import { helmCharts } from '../../../machinery/helm/helm-charts.ts';
import { listed } from '../../../machinery/values/words.ts';
import { type FailedHelmChart, type ManifestStatus, type Pause, tooLargeText } from '../../../rpc/messages/gitops.ts';
import { failedHelmCharts } from '../../gitops/index.ts';
import type { Detector } from '../detector.ts';

export const manifestDetector: Detector = {
  name: 'manifests',
  area: 'manifests',
  resources: [],
  detect: (facts) => facts.once(facts.node.manifests).flatMap(notApplied),
};

export const pruningDetector: Detector = {
  name: 'pruning',
  area: 'manifests-pruning',
  resources: [],
  detect: (facts) => facts.once(facts.node.manifests).flatMap(notPruned),
};

export const helmChartDetector: Detector = {
  name: 'HelmCharts',
  area: 'helm-charts',
  resources: [helmCharts],
  detect: ({ node }) => failingHelmCharts(failedHelmCharts(node.store)),
};

/** A user who has just saved a file or pushed a commit checks the result anyway. */
const manifestsMs = 10 * 60_000;

/** Helm's message is left out: it may quote values, and receivers are outside the cluster. */
export const failingHelmCharts = (charts: readonly FailedHelmChart[]): Problem[] =>
  charts.map(({ namespace, name }) => ({
    id: `helm-charts/${namespace}/${name}`,
    name: 'HelmChartFailed',
    severity: 'critical',
    about: `HelmChart ${namespace}/${name}`,
    object: problemObject(helmCharts, `${namespace}/${name}`),
    isExplained: true,
    cause: `the HelmChart ${namespace}/${name} has failed`,
    fix: `kontiki why helmchart/${name} -n ${namespace}`,
    afterMs: manifestsMs,
  }));

const pauses: Record<Pause, string | undefined> = {
  skip: undefined,
  unreadable: 'its file is unreadable',
  large: `its file ${tooLargeText}`,
  open: 'its file is world-writable',
  missing: 'its file is missing',
};

export function notApplied({ name, kind, problems, failure, pause, unread, isHung }: ManifestStatus): Problem[] {
  // While a source cannot be read, its problems are those of an earlier version.
  const why = failure ?? problems[0] ?? unread?.[0] ?? (pause && pauses[pause]);
  if (why === undefined) return [];
  return [
    {
      id: `manifests/${kind}/${name}`,
      name: 'ManifestsNotApplied',
      severity: 'warning',
      about: `manifests of ${name}`,
      cause: `failed to apply the manifests of ${name}: ${why}`,
      evidence: problems.filter((one) => one !== why),
      fix: isHung ? 'bring its server or disk back' : 'fix the errors that kontiki status lists',
      // The node has already waited for its file system.
      afterMs: isHung ? 0 : manifestsMs,
    },
  ];
}

export function notPruned({ name, kind, pending = [], pruneErrors = [] }: ManifestStatus): Problem[] {
  // An object that stays for a kept, wanted or skipped one needs no action.
  const open = pending.filter(({ reason }) => reason !== 'needed' && reason !== 'skipped');
  const [first] = open;
  if (!first) return [];
  const [error] = pruneErrors;
  const isWaiting = error === undefined && first.action !== 'stay';
  return [
    {
      id: `manifests-pruning/${kind}/${name}`,
      name: 'ManifestsNotPruned',
      severity: 'warning',
      about: `manifests of ${name}`,
      cause: `objects removed from ${name} have not been pruned (${listed(open.map(({ object }) => object))}): ${error ?? first.why}`,
      fix: isWaiting
        ? 'restore the manifests, or review and confirm with: kontiki manifests prune'
        : 'fix the errors that kontiki status lists',
      afterMs: manifestsMs,
    },
  ];
}
