import { anyObject, type JsonSchema } from '../machinery/custom/json-schema.ts';
import { helmChartConfigs, helmCharts } from '../machinery/helm/helm-charts.ts';
import { builtInDefinition, each, flag, list, object, objectFields, oneOf, text } from './built-in-definition.ts';

const values = {
  valuesContent: text,
  values: anyObject,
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
  ...each('podSecurityContext securityContext', anyObject),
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

export const helmDefinitions = [
  builtInDefinition(helmCharts, object({ ...objectFields, spec: object(chart), status: anyObject }), {
    served: { subresources: { status: {} }, additionalPrinterColumns: columns },
  }),
  builtInDefinition(helmChartConfigs, object({ ...objectFields, spec: object(values) })),
];
