/** The full path of a cluster route and its short alias for scripts, each with its operation id. */
export const routesOf = (name: string, operationId: string) =>
  [
    [`/api/v1/cluster/${name}`, operationId],
    [`/cluster/${name}`, `${operationId}Alias`],
  ] as const;
