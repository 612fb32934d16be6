/**
 * The built-in NetworkAttachmentDefinition CRD, for clusters without another. It accepts the same objects in the same version as
 * the upstream one, so Multus' manifests can replace it at any time. Pure.
 */

import type { JsonSchema } from '../machinery/custom/json-schema.ts';
import { networkAttachmentDefinitions as resource } from '../machinery/network/network-attachments.ts';
import { builtInDefinition, objectFields } from './built-in-definition.ts';

const config: JsonSchema = {
  type: 'string',
  description:
    "A network configuration of CNI, or a list of plugins, as JSON. Default: the file in the machine's /etc/cni/net.d whose network has the name of this object.",
};

const schema: JsonSchema = {
  type: 'object',
  description: 'A further network for pods, which they name in the annotation k8s.v1.cni.cncf.io/networks.',
  properties: { ...objectFields, spec: { type: 'object', properties: { config } } },
};

export const networkAttachmentDefinition = builtInDefinition(resource, schema, {
  names: { singular: 'network-attachment-definition', shortNames: ['net-attach-def'] },
});
