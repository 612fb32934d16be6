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

/** The values in YAML texts, to be redacted from Helm's messages. If a text cannot be read whole, every word counts as a value. */
async function scalarsIn(texts: readonly string[], signal: AbortSignal): Promise<Set<string>> {
  const found = new Set<string>();
  for (const text of new Set(texts)) {
    try {
      const { value, more: hasMoreDocuments } = await readYamlAside(text, {}, signal);
      addScalars(value, found);
      if (!hasMoreDocuments) continue;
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

interface ValuesFile {
  text: string;
  /** A change of an `unwatchedSecret` (`ignoreUpdates`) causes no upgrade. */
  source: 'inline' | 'watchedSecret' | 'unwatchedSecret';
}

type ReadSecret = (name: string | undefined) => Promise<Record<string, string>>;

/** Lowest precedence first. An unwatched Secret, or its key, may be missing. */
async function valuesFilesOf(specs: readonly HelmValues[], readSecret: ReadSecret): Promise<ValuesFile[]> {
  const files: ValuesFile[] = [];
  let secretBytes = 0;
  for (const { valuesContent, values, valuesSecrets = [] } of specs) {
    files.push({ text: valuesContent ?? '', source: 'inline' }, { text: JSON.stringify(values ?? {}), source: 'inline' });

    for (const { name, keys = [], ignoreUpdates } of valuesSecrets.filter((one) => one.keys?.length)) {
      const data = ignoreUpdates ? await ifFound(readSecret(name)) : await readSecret(name);
      for (const key of keys) {
        const text = data?.[key];
        if (text === undefined && !ignoreUpdates) throw new NodeError('InvalidConfig', `the Secret ${name} has no key ${key}`);
        secretBytes += text?.length ?? 0;
        if (secretBytes > secretBytesMax)
          throw new NodeError(
            'InvalidConfig',
            `its valuesSecrets have more than ${sizeText(secretBytesMax, 'amount')}: name fewer keys`,
          );
        files.push({ text: text ?? '', source: ignoreUpdates ? 'unwatchedSecret' : 'watchedSecret' });
      }
    }
  }
  return files;
}

/** Rejects if something is missing. */
export async function referencesOf(client: Client, { metadata, spec = {} }: HelmChart, signal: AbortSignal): Promise<Referenced> {
  const options = { namespace: metadata.namespace ?? '', signal };
  const readSecret: ReadSecret = async (name) => {
    const { data = {} } = name ? await client.get(secrets, name, options) : {};
    return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, Buffer.from(value, 'base64').toString()]));
  };
  const config = (await ifFound(client.get(helmChartConfigs, metadata.name, options)))?.spec ?? {};
  const files = await valuesFilesOf([spec, config], readSecret);
  const textsOf = (...sources: ValuesFile['source'][]) =>
    files.filter(({ source }) => sources.includes(source)).map(({ text }) => text);

  const caName = spec.repoCAConfigMap?.name;
  const { data: cas = {} } = caName ? await client.get(configMaps, caName, options) : {};
  const auth = await readSecret(spec.authSecret?.name);
  const dockerConfig = (await readSecret(spec.dockerRegistrySecret?.name))['.dockerconfigjson'];
  return {
    config,
    values: files.map(({ text }) => text),
    secretTexts: async () => [
      ...(await scalarsIn(textsOf('watchedSecret', 'unwatchedSecret'), signal)),
      ...[spec.repo, spec.chart].flatMap(credentialsIn),
      ...loginsIn(dockerConfig),
      auth.password ?? '',
    ],
    inlineTexts: async () => [...(await scalarsIn([JSON.stringify(spec.set ?? {}), ...textsOf('inline')], signal))],
    auth,
    dockerConfig,
    caCertificates: [spec.repoCA ?? '', ...Object.values(cas)].filter(Boolean),
    configHash: hashOf(JSON.stringify([metadata.uid, spec, config, textsOf('watchedSecret')])),
  };
}
