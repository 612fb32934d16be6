/** The pods that run only because a stored image has stood in for their registry. Their Events show it for an hour. */
import { findingOn } from '../../machinery/diagnosis/findings.ts';
import { checksTags, revisionOwnerOf } from '../../machinery/pods/stored-images.ts';
import * as r from '../../machinery/resources/resources.ts';
import { type Finder, objects } from './survey.ts';

export const withUncheckedTags: Finder = async (survey) => {
  const unchecked = (await survey.list(r.events)).filter((event) => findingOn(event)?.type === 'tag-unchecked');
  const uids = new Set(unchecked.map(({ involvedObject }) => involvedObject.uid));
  return objects(r.pods, (pod) => uids.has(pod.metadata.uid) && revisionOwnerOf(pod) && checksTags(pod.spec))(survey);
};
