/** Reads the HelmChartConfig, Secrets and ConfigMap of a HelmChart. */

import { tryParse } from '../../../lib/collections/json.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { sizeText } from '../../../lib/text/size-text.ts';
import { readYamlAside } from '../../../machinery/bodies/yaml-aside.ts';
import { YamlProblem } from '../../../machinery/bodies/yaml-text.ts';
import type { Client } from '../../../machinery/client/client.ts';
import { type HelmChart, type HelmValues, helmChartConfigs } from '../../../machinery/helm/helm-charts.ts';
import { configMaps, secrets } from '../../../machinery/resources/resources.ts';
import { ifFound } from '../../../machinery/values/status.ts';
import { hashOf } from '../saved-files.ts';
import { credentialsIn, type Referenced } from './commands.ts';

/** Of all values from Secrets. With more, the HelmChart fails. */
const secretBytesMax = 8 << 20;

function addScalars(value: unknown, found: Set<string>): void {
  if (value === null || typeof value === 'boolean') return;
  if (typeof value === 'object') for (const member of Object.values(value)) addScalars(member, found);
  else found.add(String(value));
}

/** The values of YAML texts. If we cannot read all of one, every word counts as a value. */
async function scalarsIn(texts: readonly string[], signal: AbortSignal): Promise<Set<string>> {
  const found = new Set<string>();
  for (const text of new Set(texts)) {
    try {
      const { value, more } = await readYamlAside(text, {}, signal);
      addScalars(value, found);
      if (!more) continue;
    } catch (error) {
      if (!(error instanceof YamlProblem)) throw error;
    }
    addScalars(text.split(/[\s"']+/), found);
  }
  return found;
}

/** Helm quotes a malformed login of a Docker configuration, after decoding it. */
function loginsIn(dockerConfig = ''): string[] {
  const { auths } = (tryParse(dockerConfig) ?? {}) as { auths?: Record<string, { auth?: unknown } | null> };
  return Object.values(auths ?? {}).map((entry) => Buffer.from(String(entry?.auth ?? ''), 'base64').toString());
}

/** Rejects if something is missing. */
export async function referencesOf(client: Client, { metadata, spec = {} }: HelmChart, signal: AbortSignal): Promise<Referenced> {
  const options = { namespace: metadata.namespace ?? '', signal };
  const secret = async (name: string | undefined): Promise<Record<string, string>> => {
    const { data = {} } = name ? await client.get(secrets, name, options) : {};
    return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, Buffer.from(value, 'base64').toString()]));
  };
  const config = (await ifFound(client.get(helmChartConfigs, metadata.name, options)))?.spec ?? {};
  const values: string[] = [];
  const inlineValues = [JSON.stringify(spec.set ?? {})];
  const secretValues: string[] = [];
  const watched: string[] = [];
  let secretBytes = 0;
  for (const { valuesContent, values: structured, valuesSecrets = [] } of [spec, config] as HelmValues[]) {
    const inline = [valuesContent ?? '', JSON.stringify(structured ?? {})];
    values.push(...inline);
    inlineValues.push(...inline);
    for (const { name, keys = [], ignoreUpdates } of valuesSecrets.filter((one) => one.keys?.length)) {
      const data = ignoreUpdates ? await ifFound(secret(name)) : await secret(name);
      for (const key of keys) {
        const text = data?.[key];
        if (text === undefined && !ignoreUpdates) throw new NodeError('InvalidConfig', `the Secret ${name} has no key ${key}`);
        secretBytes += text?.length ?? 0;
        if (secretBytes > secretBytesMax)
          throw new NodeError(
            'InvalidConfig',
            `its valuesSecrets have more than ${sizeText(secretBytesMax, 'amount')}: name fewer keys`,
          );
        values.push(text ?? '');
        secretValues.push(text ?? '');
        if (!ignoreUpdates) watched.push(text ?? '');
      }
    }
  }
  const caName = spec.repoCAConfigMap?.name;
  const { data: cas = {} } = caName ? await client.get(configMaps, caName, options) : {};
  const auth = await secret(spec.authSecret?.name);
  const dockerConfig = (await secret(spec.dockerRegistrySecret?.name))['.dockerconfigjson'];
  return {
    config,
    values,
    secretTexts: async () => [
      ...(await scalarsIn(secretValues, signal)),
      ...[spec.repo, spec.chart].flatMap(credentialsIn),
      ...loginsIn(dockerConfig),
      auth.password ?? '',
    ],
    inlineTexts: async () => [...(await scalarsIn(inlineValues, signal))],
    auth,
    dockerConfig,
    caCertificates: [spec.repoCA ?? '', ...Object.values(cas)].filter(Boolean),
    configHash: hashOf(JSON.stringify([metadata.uid, spec, config, watched])),
  };
}
