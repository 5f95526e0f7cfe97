// The causes behind the conditions. A condition's message is built from them, and status.causes lists them for programs.

import { plainLine } from "../../../../node/common/lib.ts";
import { type CauseStatus, causesMax, causeTextMax } from "../../../api/cluster-status.ts";
import type { ClusterCondition } from "../../../api/reasons.ts";
import { adviceOn, explain } from "../../../model/advice.ts";
import type { Cause, Finding } from "../../../model/causes.ts";
import { definedOf } from "../../../model/defined.ts";

/** A condition, with the findings that its message describes. */
export type Explained<Condition = ClusterCondition> = Condition & { readonly findings?: readonly Finding[] };

/** Returns the fields of a condition that reports one thing. */
export function reportOf({
  message,
  cause,
}: {
  readonly message: string;
  readonly cause?: Cause | undefined;
}) {
  return { message: explain({ message, cause }), findings: cause === undefined ? [] : [{ message, cause }] };
}

/** Returns status.causes. */
export function causesOf(conditions: readonly Explained[]): readonly CauseStatus[] {
  const textOf = (text: string) => plainLine(text).slice(0, causeTextMax);
  const causes = conditions.flatMap(({ type, findings = [] }) =>
    findings.map(({ cause, message, member }) => {
      const advice = adviceOn(cause);
      return {
        condition: type,
        code: cause.code,
        message: textOf(message),
        ...definedOf({ member: "member" in cause ? cause.member : member, advice: advice && textOf(advice) }),
      };
    }),
  );
  return causes.slice(0, causesMax);
}
