/** Whoever may write Secrets can edit a record. So it is restored with the rights of its author, not those of who runs the command. */
import { projectLabel } from '../../compose/names.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { KubeObject, Pod } from '../../machinery/kinds/types.ts';
import { permissionUses } from '../../machinery/pods/compose-permissions.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { forbidden } from '../../machinery/values/status.ts';
import { authorOf, releaseLabel } from '../../machinery/workloads/compose-release.ts';
import { isAllowed } from '../project/allowance.ts';
import { keyOf, type Live, templateOf } from '../project/project-objects.ts';
import type { Session } from '../session.ts';
import type { ReleaseRecord } from './records.ts';

const usesOf = (object: KubeObject) => (templateOf(object) ? permissionUses(templateOf(object) as Pod) : []);

/** Without the right to impersonate, or a known author: StatusError 403 if the record exceeds what the running project has. */
export async function withRightsOfAuthor(api: Session, { secret, snapshot }: ReleaseRecord, live: Live): Promise<Session> {
  const as = authorOf(secret);
  const { username: name, groups } = (await api.client.create(r.selfSubjectReviews, { metadata: {} }, {})).status!.userInfo;
  if (sameJson(as, { name, groups })) return api;

  if (
    as &&
    (await isAllowed(api, { verb: 'impersonate', resource: 'groups' })) &&
    (await isAllowed(api, { verb: 'impersonate', resource: 'users' }))
  ) {
    const client: Client = {
      get: (...request) => api.client.get(...request),
      list: (...request) => api.client.list(...request),
      watch: (...request) => api.client.watch(...request),
      create: (resource, object, options) => api.client.create(resource, object, { ...options, as }),
      update: (resource, object, options) => api.client.update(resource, object, { ...options, as }),
      patch: (resource, name, type, patch, options) => api.client.patch(resource, name, type, patch, { ...options, as }),
      delete: (resource, name, options) => api.client.delete(resource, name, { ...options, as }),
    };
    return { ...api, client };
  }

  const held = live.objects.flatMap(usesOf);
  const exceeds = (object: KubeObject) =>
    object.metadata.labels?.[projectLabel] !== secret.metadata.labels![releaseLabel] ||
    usesOf(object).some((use) => use.exceedsSpec && !held.some((one) => sameJson(one, use)));
  const excessive = snapshot!.objects.filter(exceeds).map(keyOf);
  if (excessive.length === 0) return api;
  const cause = `${as?.name ?? 'an unknown user'} has written this record, and ${excessive.join(', ')} would get more than the project has`;
  throw forbidden(r.secrets, secret.metadata.name, cause);
}
