/** Finds what the recorded declarations of a release offer and today's entry points do not. */
import { join } from 'node:path';
import ts from 'typescript';
import { releasedPrefix } from './declarations.js';
import { root, type EntryPoint } from './releases.js';
import { TypeComparison } from './type-comparison.js';

/**
 * @param records The text that `declarationsOf()` returned for each release.
 * @returns For each record, its breaks: one line each, sorted.
 */
export function brokenDeclarations(
  records: readonly string[],
  today: readonly Pick<EntryPoint, 'name' | 'source'>[],
): string[][] {
  const prefixOf = (index: number): string => `${index}-${releasedPrefix}`;
  const program = programOf(
    records.map((text, index) => text.replaceAll(`'${releasedPrefix}`, `'${prefixOf(index)}`)),
    today.map(({ source }) => source),
  );
  const checker = program.getTypeChecker();
  const moduleOf = (name: string): ts.Symbol | undefined => {
    const entryPoint = today.find((each) => each.name === name);
    return entryPoint && checker.getSymbolAtLocation(program.getSourceFile(entryPoint.source)!);
  };
  return records.map((_, index) => {
    const released = checker.getAmbientModules().flatMap((module) => {
      const name = module.name.slice(1, -1);
      return name.startsWith(`${prefixOf(index)}@engram/`) ? { module, name: name.slice(prefixOf(index).length) } : [];
    });
    if (released.length === 0) throw new Error('the record declares no entry point');
    const comparison = new TypeComparison(checker);
    for (const { module, name } of released) comparison.modules(module, moduleOf(name), name);
    return comparison.breaks();
  });
}

export function programOf(records: readonly string[], sources: readonly string[]): ts.Program {
  const options: ts.CompilerOptions = {
    target: ts.ScriptTarget.ES2023,
    lib: ['lib.es2023.d.ts'],
    module: ts.ModuleKind.NodeNext,
    customConditions: ['@engram/source'],
    strict: true,
    types: ['node'],
    typeRoots: [join(root, 'node_modules/@types')],
  };
  // In the root directory, so that their imports of other packages resolve.
  const texts = new Map(records.map((text, index) => [`${root.replaceAll('\\', '/')}/record-${index}.d.ts`, text]));
  const host = ts.createCompilerHost(options);
  host.jsDocParsingMode = ts.JSDocParsingMode.ParseNone;
  host.readFile = (file) => texts.get(file) ?? ts.sys.readFile(file);
  return ts.createProgram([...texts.keys(), ...sources], options, host);
}
