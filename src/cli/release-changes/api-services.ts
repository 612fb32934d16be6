/** Finds the APIServices that would block the deletion of namespaces. */
import { conditionOf } from '../../machinery/objects/conditions.ts';
import { mayStoreObjects } from '../../machinery/resources/extension-resources.ts';
import * as r from '../../machinery/resources/resources.ts';
import { objects } from './survey.ts';

export const unavailableApiServices = objects(
  r.apiServices,
  (one) => one.spec?.service && mayStoreObjects(one.spec.group ?? '') && conditionOf(one, 'Available')?.status !== 'True',
);
