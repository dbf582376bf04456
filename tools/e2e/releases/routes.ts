/** The routes of an OpenAPI document, with their parameters and fields, as lines of the recorded surface. */

interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly allOf?: readonly Schema[];
}

interface Body {
  readonly content?: Readonly<Record<string, { readonly schema?: Schema }>>;
}

interface Operation {
  readonly parameters?: readonly { readonly in: string; readonly name: string; readonly schema?: Schema }[];
  readonly requestBody?: Body;
  readonly responses: Readonly<Record<string, Body>>;
}

export interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

export function routesOf({ paths, components }: OpenApi): string[] {
  const operations = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, { parameters = [], requestBody, responses }]) => {
      const route = `route ${method.toUpperCase()} ${path}`;
      return [
        route,
        ...parameters.flatMap((each) => fieldsOf(each.schema, `${route} ${each.in} ${each.name}`)),
        ...bodiesOf(requestBody, `${route} takes`),
        // All errors have one schema, which is recorded once.
        ...Object.entries(responses).flatMap(([status, body]) =>
          status < '400' ? [`${route} ${status}`, ...bodiesOf(body, `${route} ${status}`)] : [],
        ),
      ];
    }),
  );
  const schemas = Object.entries(components.schemas).flatMap(([name, schema]) => fieldsOf(schema, `schema ${name}`));
  return [...operations, ...schemas];
}

function bodiesOf(body: Body | undefined, path: string): string[] {
  return Object.entries(body?.content ?? {}).flatMap(([type, { schema }]) => fieldsOf(schema, `${path} ${type} `));
}

function fieldsOf(schema: Schema = {}, path: string): string[] {
  const { $ref, type = [], properties = {}, items, anyOf = [], oneOf = [], allOf = [] } = schema;
  const lines = [
    ...[$ref?.split('/').at(-1) ?? type].flat().map((each) => `${path.trimEnd()}: ${each}`),
    ...(schema.enum ?? []).map((value) => `${path} = ${String(value)}`),
    ...Object.entries(properties).flatMap(([name, each]) => fieldsOf(each, `${path}.${name}`)),
    ...(items === undefined ? [] : fieldsOf(items, `${path}[]`)),
    ...[...anyOf, ...oneOf, ...allOf].flatMap((each) => fieldsOf(each, path)),
  ];
  return lines.length > 0 ? lines : [path.trimEnd()];
}
