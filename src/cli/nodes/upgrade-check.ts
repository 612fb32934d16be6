/** Checks what this release would change in a running cluster. */

import { existsSync, readFileSync } from 'node:fs';
import { configFileOf } from '../../config/linux/config-file.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { pathsOf } from '../../config/paths.ts';
import { filtersServices } from '../../doctor/exposure.ts';
import { RegistriesFile, unmirroredHosts } from '../../images/index.ts';
import { version, versionIn } from '../../lib/version.ts';
import type { Client } from '../../machinery/client/client.ts';
import { type Impact, impactsOf, needsConfirmation } from '../../machinery/defaults/impact.ts';
import { type Survey, surveyOf } from '../../machinery/defaults/survey.ts';
import { type DefaultName, defaultNames, defaultsOf, isEnforced } from '../../machinery/defaults/table.ts';
import { clusterSettings, nodes } from '../../machinery/resources.ts';
import { settingsName } from '../../machinery/settings/cluster-settings.ts';
import { type AccessOptions, selectsIdentity, sourceHere, sourceOfNode, sourceOfUser, withApi } from '../client/api-access.ts';
import { commandFailed } from '../terminal/errors.ts';

/** On ClusterSettings, because earlier releases can store it there. Its value is the confirmed version. */
const confirmedAnnotation = 'kontiki.io/confirmed-upgrade';

/** The JSON output of `upgrade check`. Earlier releases read it. */
export interface UpgradeCheck {
  version: string;
  changes: Impact[];
}

/** Uses the same cluster as `callCluster`: on a control-plane node, KUBECONFIG does not count. */
function withClient<T>(access: AccessOptions, use: (client: Client) => Promise<T>): Promise<T> {
  return withApi(access, ({ client }) => use(client), isControlPlane(access) ? sourceHere(access.config) : sourceOfUser(access));
}

const isControlPlane = (access: AccessOptions) => !selectsIdentity(access) && existsSync(kubeconfigOf(access.config));
const kubeconfigOf = (config: string | undefined) => pathsOf(loadConfig(config).dataDir).kubeconfig;

export function withSurvey<T>(access: AccessOptions, use: (survey: Survey) => Promise<T>): Promise<T> {
  return withClient(access, (client) => use(surveyOf(client, isControlPlane(access) ? thisNode(access.config) : undefined)));
}

function thisNode(file: string | undefined): Survey['node'] {
  const config = loadConfig(file);
  return {
    name: config.nodeName,
    unmirroredRegistries: () => unmirroredHosts(new RegistriesFile(config.agent.registriesFile).read()),
    hasFirewall: () => filtersServices(config),
  };
}

const versionsOf = async (survey: Survey) =>
  (await survey.list(nodes)).flatMap(({ status }) => versionIn(status?.nodeInfo?.kubeletVersion) ?? []);

/** The changes that one of these versions lacks. */
const changesSince = (versions: readonly string[]): DefaultName[] =>
  defaultNames.filter((name) => versions.some((one) => !defaultsOf(one).includes(name)));

export function checkUpgrade(access: AccessOptions): Promise<UpgradeCheck> {
  return withSurvey(access, async (survey) => {
    const versions = await versionsOf(survey);
    if (versions.length === 0) throw commandFailed('this cluster has no Kontiki node: choose another one with --context');
    return { version, changes: await impactsOf(changesSince(versions), survey) };
  });
}

export async function confirmUpgrade(access: AccessOptions, to: string): Promise<void> {
  const patch = { metadata: { annotations: { [confirmedAnnotation]: to } } };
  await withClient(access, (client) => client.patch(clusterSettings, settingsName, 'merge', patch));
}

/**
 * Before a daemon installs this binary, it runs it with `--version`. Only by failing then can this release stop an upgrade that an
 * earlier one drives. That daemon shows 300 characters of the error.
 */
export async function refuseUnconfirmedUpgrade(): Promise<void> {
  const daemonArgs = readFileSync(`/proc/${process.ppid}/cmdline`, 'utf8').split('\0');
  const config = configFileOf(daemonArgs);
  // Workers are upgraded after the control plane.
  if (!isControlPlane({ config })) return;

  const find = ({ client }: { client: Client }) => unconfirmedObjects(surveyOf(client, thisNode(config)));
  const objects = await withApi({}, find, sourceOfNode(kubeconfigOf(config)));
  if (objects.length === 0) return;
  const fix = 'To see why and to confirm, run the new binary on that node: sh FILE upgrade start FILE';
  throw commandFailed(`this upgrade needs a confirmation. ${fix}. It affects ${objects.join(', ')}`);
}

async function unconfirmedObjects(survey: Survey): Promise<string[]> {
  const [settings] = await survey.list(clusterSettings);
  if (settings?.metadata.annotations?.[confirmedAnnotation] === version) return [];

  const impacts = await impactsOf(changesSince(await versionsOf(survey)).filter(isEnforced), survey);
  return impacts.filter(needsConfirmation).flatMap(({ objects }) => objects);
}
