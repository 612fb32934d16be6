/** Why the machines cannot answer for an address that they should share. Pure. */

export type AddressTrouble =
  /** A machine of the cluster has it for itself. */
  | { type: 'own'; machine: string }
  /** Somebody else answers for it, with this MAC address. */
  | { type: 'taken'; by: string }
  /** It is in none of the machine's networks. */
  | { type: 'elsewhere'; machine: string; networks: readonly string[] };

/** Goes on from the address: `192.168.1.2 is the address of …`. */
export function addressTroubleText(trouble: AddressTrouble): string {
  switch (trouble.type) {
    case 'own':
      return `is the IP address of node ${trouble.machine}: choose an unused IP address`;
    case 'taken':
      return `is in use by the device with MAC address ${trouble.by}: choose an unused IP address`;
    case 'elsewhere':
      return `is not in a subnet of node ${trouble.machine}: choose an unused IP address in ${trouble.networks.join(' or ') || 'its subnet'}`;
  }
}
