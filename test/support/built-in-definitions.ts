/** The verdicts of built-in CRDs, without a server. */
import { snapshotDefinitions } from '../../src/api/snapshot-definitions.ts';
import { traefikDefinitions } from '../../src/api/traefik/definitions.ts';
import type { CustomResourceDefinition } from '../../src/machinery/custom/definition.ts';
import type { KubeObject } from '../../src/machinery/kinds/types.ts';
import type { KindDefinition } from '../../src/machinery/resources/kind.ts';
import { kindsOf } from '../unit/api/custom-resources/kinds-of.ts';

const kinds = [...traefikDefinitions.values(), snapshotDefinitions]
  .flat()
  .flatMap((definition) => kindsOf(definition as CustomResourceDefinition));

const builtInKindOf = (object: KubeObject): KindDefinition =>
  kinds.find((one) => one.kind === object.kind && object.apiVersion?.startsWith(`${one.group}/`))!;

/** The paths of the fields that the schema refuses, with strict field validation. Decodes `object` in place. */
export function refusedFields(object: KubeObject): string[] {
  const kind = builtInKindOf(object);
  const { unknownFields } = kind.versions[0].decode!(object);
  const fields = [...unknownFields, ...kind.validate!(object).map(({ field }) => field)];
  return [...new Set(fields)].filter((field) => field !== '<nil>');
}
