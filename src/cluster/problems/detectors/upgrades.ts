/** What an upgrade or a rollback has left to do. */

import type { Problem } from '../../../machinery/diagnosis/problems.ts';
import { upgradeProblemText } from '../../../machinery/nodes/upgrade-report.ts';
import { clusterSettings } from '../../../machinery/resources/resources.ts';
import { settingsName } from '../../../machinery/settings/cluster-settings.ts';
import { unaskedRecord } from '../../defaults/record.ts';
import type { Detector } from '../detector.ts';

/** After a complete rollback, the failure is reported for this long. */
const failureShownMs = 24 * 3_600_000;

export const upgradeDetector: Detector = {
  name: 'upgrade',
  area: 'settings',
  resources: [],
  detect({ node, nowMs }) {
    const upgrade = node.upgrade();
    if (!upgrade?.failure) return [];

    const { version, failure, endedMs = nowMs } = upgrade;
    const isStuck = failure.what === 'stuck';
    if (!isStuck && nowMs - endedMs > failureShownMs) return [];

    return [
      {
        id: 'settings/failed upgrade',
        name: 'UpgradeFailed',
        severity: 'warning',
        about: 'the cluster',
        cause: `the upgrade to ${version} has failed: ${upgradeProblemText(failure)}`,
        fix: isStuck ? 'fix the cause, then run: kontiki upgrade rollback' : 'fix the cause, then start the upgrade again',
        afterMs: 0,
      },
    ];
  },
};

/** On ClusterSettings. The owner sets it to end the alert. */
const reviewedAnnotation = 'kontiki.io/defaults-reviewed';

export const defaultsDetector: Detector = {
  name: 'changed defaults',
  area: 'defaults',
  resources: [],
  detect(facts) {
    const names = unaskedRecord.get(facts.node.store);
    if (!names || facts.get(clusterSettings, settingsName)?.metadata.annotations?.[reviewedAnnotation]) return [];

    return [
      {
        id: 'defaults/adopted',
        name: 'DefaultsAdopted',
        severity: 'warning',
        about: 'the cluster',
        cause: `an upgrade or a restore has given the cluster these new defaults, which can stop a working setup: ${names.join(', ')}`,
        fix: `follow their steps in CHANGELOG.md, then run: kubectl annotate clustersettings ${settingsName} ${reviewedAnnotation}=true`,
        afterMs: 0,
      },
    ];
  },
};

export const settingsDetector: Detector = {
  name: 'cluster settings',
  area: 'settings',
  resources: [],
  detect: ({ node }) => ignoredSettings(node.shared.ignoredKeys),
};

export function ignoredSettings(keys: readonly string[]): Problem[] {
  return [...new Set(keys)].map((key) => ({
    id: `settings/${key}`,
    name: 'SettingIgnored',
    severity: 'warning',
    about: 'the cluster',
    cause: `the running release does not know the cluster setting ${key}, or refuses its value and ignores its section or alert receiver`,
    fix: 'upgrade all nodes, or correct it: kubectl edit clustersettings',
    afterMs: 0,
  }));
}
