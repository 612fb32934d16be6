/** Checks what this release would change in a running cluster. */

import { readFileSync } from 'node:fs';
import { configFileOf } from '../../config/linux/config-file.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { pathsOf } from '../../config/paths.ts';
import { waitAtMost } from '../../lib/async/promises.ts';
import { type Clock, systemClock } from '../../lib/time/clock.ts';
import { isAtLeast, version } from '../../lib/version.ts';
import { type AccessOptions, type Api, isControlPlane, sourceOfCalls, sourceOfNode, withApi } from '../client/api-access.ts';
import { type Impact, impactsOf, isRefused, obstacleText } from '../release-changes/impact.ts';
import { refusalsOf } from '../release-changes/refusals.ts';
import { hasEarlierRelease, surveyOf, versionsOf } from '../release-changes/survey.ts';
import { commandFailed } from '../terminal/errors.ts';
import { binarySizeOf } from './binary-size.ts';
import { admitNode, recordConfirmation } from './upgrade-confirmation.ts';
import { type SpaceShortage, spaceShortages } from './upgrade-space.ts';

/** The JSON output of `upgrade check`. `upgrade start` of the previous release reads it. */
export interface UpgradeCheck {
  version: string;
  /** Set if a node runs a later release. */
  newerVersion?: string;
  changes: Impact[];
  /** Set if nodes lack the space for this binary. */
  shortages?: SpaceShortage[];
}

function withClusterApi<T>(access: AccessOptions, use: (api: Api) => Promise<T>): Promise<T> {
  return withApi(access, use, sourceOfCalls(access));
}

const kubeconfigOf = (config: string | undefined) => pathsOf(loadConfig(config).dataDir).kubeconfig;

/** The first request only lists the nodes. After this time, the check fails. */
const responseMsMax = 15_000;

export function checkUpgrade(access: AccessOptions, clock: Clock = systemClock): Promise<UpgradeCheck> {
  return withClusterApi(access, async (api) => {
    const survey = surveyOf(api.client);
    const versions = await waitAtMost(clock, responseMsMax, versionsOf(survey));
    if (!versions)
      throw commandFailed(`the API server did not respond within ${responseMsMax / 1000} s: run kontiki doctor on its node`);
    if (versions.length === 0) throw commandFailed('this cluster has no Kontiki node: choose another one with --context');

    // Builds of one release differ only in their suffix.
    const newerVersion = versions.find((one) => !isAtLeast(version, one));
    if (!hasEarlierRelease(versions)) return { version, newerVersion, changes: [] };

    const refusals = await refusalsOf(api, survey);
    return { version, newerVersion, changes: refusals.length > 0 ? refusals : await impactsOf(survey) };
  });
}

/** Adds the nodes that lack the space for `binary`. Undefined: this is no release binary. */
export async function withShortages(
  check: UpgradeCheck,
  access: AccessOptions,
  binary: string | undefined,
): Promise<UpgradeCheck> {
  if (binary === undefined || isRefused(check.changes)) return check;

  const size = await binarySizeOf(binary);
  const here = isControlPlane(access) ? loadConfig(access.config) : undefined;
  const shortages = await withClusterApi(access, (api) => spaceShortages(api, size, here));
  return shortages.length > 0 ? { ...check, shortages } : check;
}

export function confirmUpgrade(access: AccessOptions, to: string): Promise<void> {
  return withClusterApi(access, ({ client }) => recordConfirmation(client, to, systemClock.wallMs()));
}

/**
 * Before a daemon installs this binary, it runs it with `--version`. Only by failing then can this release stop an upgrade that an
 * earlier one drives. That daemon shows 300 characters of the error.
 */
export async function guardInstallation(): Promise<void> {
  const daemonArgs = readFileSync(`/proc/${process.ppid}/cmdline`, 'utf8').split('\0');
  const config = configFileOf(daemonArgs);
  // Workers are upgraded after the control plane.
  if (!isControlPlane({ config })) return;

  const admit = (api: Api) => admitNode(api, systemClock.wallMs());
  const obstacles = await withApi({}, admit, sourceOfNode(kubeconfigOf(config)));
  if (obstacles.length > 0) throw commandFailed(obstacleText(obstacles));
}
