/**
 * The built-in NetworkAttachmentDefinition CRD, for clusters without another. It accepts the same objects in the same version as
 * the upstream one, so Multus' manifests can replace it at any time. Pure.
 */
import { networkAttachmentDefinitions as resource } from '../machinery/network/network-attachments.ts';

export const networkAttachmentDefinition = {
  metadata: { name: `${resource.resource}.${resource.group}` },
  spec: {
    group: resource.group,
    names: {
      kind: resource.kind,
      listKind: `${resource.kind}List`,
      plural: resource.resource,
      singular: 'network-attachment-definition',
      shortNames: ['net-attach-def'],
    },
    scope: 'Namespaced' as const,
    versions: [
      {
        name: resource.version,
        served: true,
        storage: true,
        schema: {
          openAPIV3Schema: {
            type: 'object',
            description: 'A further network for pods, which they name in the annotation k8s.v1.cni.cncf.io/networks.',
            properties: {
              apiVersion: { type: 'string' },
              kind: { type: 'string' },
              metadata: { type: 'object' },
              spec: {
                type: 'object',
                properties: {
                  config: {
                    type: 'string',
                    description:
                      "A network configuration of CNI, or a list of plugins, as JSON. Default: the file in the machine's /etc/cni/net.d whose network has the name of this object.",
                  },
                },
              },
            },
          },
        },
      },
    ],
  },
};
