/**
 * The definition of NetworkAttachmentDefinitions, for clusters to which nobody has brought another. It accepts what the usual one accepts,
 * in the same version, so that Multus' manifests can replace it at any time. Pure.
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
            description: 'An additional pod network. Pods attach to it with the annotation k8s.v1.cni.cncf.io/networks.',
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
                      'A CNI network configuration or plugin list, as JSON. Default: the file in /etc/cni/net.d on the node whose network has the name of this object.',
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
