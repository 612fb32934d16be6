/** For `upgrade check`: the verdict of this release's built-in CRDs on a Traefik object. Pure. */

import { customKinds } from '../../../api/custom-resources/custom-kind.ts';
import { StoredSchema } from '../../../api/custom-resources/stored-schema.ts';
import { traefikDefinitions } from '../../../api/traefik/definitions.ts';
import type { CustomResourceDefinition } from '../../../machinery/custom/definition.ts';
import type { KubeObject } from '../../../machinery/kinds/types.ts';
import type { Resource } from '../../../machinery/resources/resources.ts';

/** Returns a function that tells whether an object of this kind could not be created. */
export function refusalCheckOf({ group, kind }: Resource): (object: KubeObject) => boolean {
  const definition = traefikDefinitions.get(group)!.find(({ spec }) => spec.names.kind === kind) as CustomResourceDefinition;
  const [served] = customKinds(
    definition,
    (version) => new StoredSchema(() => structuredClone(definition), version, ''),
    undefined,
  );
  return (object) => served!.validate!(object).length > 0;
}
