/** ClusterSettings, merged with the configuration file of each node. */
export { keepSettings } from './leader.ts';
export { settingsPart, workerSettingsPart } from './part.ts';
export { workerReport } from './plan.ts';
