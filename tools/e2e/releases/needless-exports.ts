/** Finds the public exports that the next release would promise to keep, although no user has a reason to import them. */
import ts from 'typescript';
import { programOf } from './broken-declarations.js';
import { releasedPrefix } from './declarations.js';
import type { EntryPoint } from './releases.js';

export interface DocumentedEntryPoint extends Pick<EntryPoint, 'name' | 'source'> {
  /** The README of its package. */
  readonly readme: string;
}

/**
 * An export is needed if a release has it, if the README names it as code, or if the signature of a needed export uses it.
 *
 * @param record The text that `declarationsOf()` returned for the last release.
 * @returns The others, one line each, sorted.
 */
export function needlessExports(record: string, today: readonly DocumentedEntryPoint[]): string[] {
  const program = programOf(
    record,
    today.map(({ source }) => source),
  );
  const checker = program.getTypeChecker();
  const resolved = (symbol: ts.Symbol): ts.Symbol =>
    symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
  const released = new Set(
    checker.getAmbientModules().flatMap((module) => {
      const [, name] = module.name.slice(1, -1).split(releasedPrefix);
      return name?.startsWith('@') ? checker.getExportsOfModule(module).map((each) => `${name} ${each.name}`) : [];
    }),
  );
  const exports = today.flatMap(({ name, source, readme }) => {
    const named = new Set(readme.match(/```[^]*?```|`[^`]+`/g)?.flatMap((code) => code.match(/\w+/g) ?? []));
    return checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(source)!)!).map((each) => {
      const line = `${name} ${each.name}`;
      return { line, symbol: resolved(each), isPromised: released.has(line) || named.has(each.name) };
    });
  });

  const needed = new Set(exports.filter(({ isPromised }) => isPromised).map(({ symbol }) => symbol));
  const visit = (node: ts.Node): void => {
    if (isHidden(node)) return;
    const symbol = ts.isIdentifier(node) ? checker.getSymbolAtLocation(node) : undefined;
    if (symbol) needed.add(resolved(symbol));
    ts.forEachChild(node, visit);
  };
  // The set grows while it is read.
  for (const { declarations = [] } of needed)
    for (const declaration of declarations)
      if (!ts.isSourceFile(declaration) && !declaration.getSourceFile().isDeclarationFile) visit(declaration);
  return exports.flatMap(({ line, symbol }) => (needed.has(symbol) ? [] : line)).sort();
}

/** Whether a node is no part of a public signature: code, or a member that is private or marked as internal. */
function isHidden(node: ts.Node): boolean {
  const { body, initializer } = node.parent as { body?: ts.Node; initializer?: ts.Node };
  if (node === body || (node === initializer && !ts.isFunctionLike(node))) return true;
  if (!ts.isClassElement(node) && !ts.isTypeElement(node)) return false;
  return (
    (node.name !== undefined && ts.isPrivateIdentifier(node.name)) ||
    (ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Private) !== 0 ||
    node.getSourceFile().text.slice(node.pos, node.getStart()).includes('@internal')
  );
}
