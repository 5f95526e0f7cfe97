// The settings that main.ts passes to the test files, which run as separate processes.
import type { MemberKind } from "../../tools/member.ts";

export const subjectVariable = "ETCDLIKE_E2E_SUBJECT";

/** The kind of member that the client tests use. */
export const subject = (process.env[subjectVariable] ?? "etcdlike") as MemberKind;
