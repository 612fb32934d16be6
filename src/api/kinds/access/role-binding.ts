/** RoleBinding and ClusterRoleBinding: grant a role, in one namespace or cluster-wide. */

import type { Column, KindDefinition } from '../../../machinery/kind.ts';
import { isPathSegment } from '../../../machinery/names.ts';
import type { ClusterRoleBinding, RoleBinding } from '../../../machinery/types.ts';
import { ageColumn, column, nameColumn, wideColumn } from '../../objects/columns.ts';
import {
  firstRbac,
  rbacGroup,
  roleText,
  setBindingDefaults,
  subjectsText,
  validateBinding,
  validateRoleRefUpdate,
} from './rbac-validation.ts';

const columns: Column<RoleBinding | ClusterRoleBinding>[] = [
  nameColumn,
  column('Role', roleText, 'The role that is granted.'),
  ageColumn,
  wideColumn('Users', (binding) => subjectsText(binding, 'User'), 'The users bound to the role.'),
  wideColumn('Groups', (binding) => subjectsText(binding, 'Group'), 'The groups bound to the role.'),
  wideColumn('ServiceAccounts', (binding) => subjectsText(binding, 'ServiceAccount'), 'The service accounts bound to the role.'),
];

export const roleBindingKind: KindDefinition<RoleBinding> = {
  group: rbacGroup,
  kind: 'RoleBinding',
  plural: 'rolebindings',
  namespaced: true,
  nameCheck: isPathSegment,
  versions: [{ name: 'v1', schema: 'rbac.v1.RoleBinding' }, firstRbac('RoleBinding')],
  createOnUpdate: true,
  generationFields: [],
  setDefaults: setBindingDefaults,
  validate: (binding) => validateBinding(binding, { namespaced: true }),
  validateUpdate: validateRoleRefUpdate,
  columns,
};

export const clusterRoleBindingKind: KindDefinition<ClusterRoleBinding> = {
  group: rbacGroup,
  kind: 'ClusterRoleBinding',
  plural: 'clusterrolebindings',
  namespaced: false,
  nameCheck: isPathSegment,
  versions: [{ name: 'v1', schema: 'rbac.v1.ClusterRoleBinding' }, firstRbac('ClusterRoleBinding')],
  createOnUpdate: true,
  generationFields: [],
  setDefaults: setBindingDefaults,
  validate: (binding) => validateBinding(binding, { namespaced: false }),
  validateUpdate: validateRoleRefUpdate,
  columns,
};
