/** Admission: probes the network before accepting a virtual IP (VIP) for the API, so that an address in use is never taken over. */

import type { ClusterSettings } from '../../../machinery/kinds/types.ts';
import { type AddressProblem, addressProblemText } from '../../../machinery/settings/address-problem.ts';
import { invalid, omitted } from '../../../machinery/values/status.ts';
import { isAbout } from '../lookups.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../types.ts';

const addressIn = (object: AdmissionRequest['object']) =>
  ((object as ClusterSettings | undefined)?.spec?.api as { sharedAddress?: string } | undefined)?.sharedAddress;

/** Rejects with StatusError 422. An unchanged VIP is not probed, since one of the nodes holds it. */
export const sharedAddress = (problemOf: (address: string) => Promise<AddressProblem | undefined>): AdmissionPlugin => ({
  name: 'SharedAddress',
  handles: (request) => isAbout(request, 'kontiki.io', 'clustersettings', ['CREATE', 'UPDATE']),
  async validate({ object, oldObject, target }) {
    const address = addressIn(object);
    if (address === undefined || address === addressIn(oldObject)) return;
    const problem = await problemOf(address);
    if (!problem) return;
    const detail = `${address} ${addressProblemText(problem)}`;
    const field = 'spec.api.sharedAddress';
    throw invalid('kontiki.io', 'ClusterSettings', target.name, [{ type: 'Invalid', field, value: omitted, detail }]);
  },
});
