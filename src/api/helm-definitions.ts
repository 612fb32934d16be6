/** The CRDs of k3s' HelmChart and HelmChartConfig. Those of the real helm-controller can replace them at any time. Pure. */
import type { CustomResourceDefinition } from '../machinery/custom/definition.ts';
import type { JsonSchema } from '../machinery/custom/json-schema.ts';
import { helmChartConfigs, helmCharts } from '../machinery/helm-charts.ts';
import type { Resource } from '../machinery/resources.ts';

const text: JsonSchema = { type: 'string' };
const flag: JsonSchema = { type: 'boolean' };
const anything: JsonSchema = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
const oneOf = (...values: string[]): JsonSchema => ({ type: 'string', enum: values });
const object = (properties: Record<string, JsonSchema>): JsonSchema => ({ type: 'object', properties });
const list = (items: JsonSchema): JsonSchema => ({ type: 'array', items });
const each = (names: string, schema: JsonSchema) => Object.fromEntries(names.split(' ').map((name) => [name, schema]));

const values = {
  valuesContent: text,
  values: anything,
  valuesSecrets: list(object({ name: text, keys: list(text), ignoreUpdates: flag })),
  failurePolicy: oneOf('abort', 'reinstall', 'retry'),
  serverSide: oneOf('true', 'false', 'auto'),
  forceConflicts: flag,
};

const chart = {
  ...values,
  ...each('chart chartContent version repo repoCA targetNamespace jobImage', text),
  ...each('authPassCredentials bootstrap createNamespace insecureSkipTLSVerify plainHTTP takeOwnership', flag),
  ...each('authSecret dockerRegistrySecret repoCAConfigMap', object({ name: text })),
  ...each('podSecurityContext securityContext', anything),
  set: { type: 'object', additionalProperties: { 'x-kubernetes-int-or-string': true } } satisfies JsonSchema,
  timeout: { type: 'string', pattern: '^([0-9]+(\\.[0-9]+)?(h|m|s|ms))+$' } satisfies JsonSchema,
  backOffLimit: { type: 'integer' } satisfies JsonSchema,
  helmVersion: oneOf('', 'v3'),
  driver: oneOf('secret', 'configmap'),
};

const columns = Object.entries({
  Repo: '.spec.repo',
  Chart: '.spec.chart',
  Version: '.spec.version',
  TargetNamespace: '.spec.targetNamespace',
  Status: '.status.conditions[0].reason',
}).map(([name, jsonPath]) => ({ name, type: 'string', jsonPath }));

function definition(
  { group, version: name, kind, resource: plural }: Resource,
  fields: Record<string, JsonSchema>,
  more: object = {},
): Pick<CustomResourceDefinition, 'metadata' | 'spec'> {
  const openAPIV3Schema = object({ apiVersion: text, kind: text, metadata: { type: 'object' }, ...fields });
  return {
    metadata: { name: `${plural}.${group}` },
    spec: {
      group,
      names: { kind, listKind: `${kind}List`, plural, singular: kind.toLowerCase() },
      scope: 'Namespaced',
      versions: [{ name, served: true, storage: true, schema: { openAPIV3Schema }, ...more }],
    },
  };
}

export const helmDefinitions = [
  definition(
    helmCharts,
    { spec: object(chart), status: anything },
    { subresources: { status: {} }, additionalPrinterColumns: columns },
  ),
  definition(helmChartConfigs, { spec: object(values) }),
];
