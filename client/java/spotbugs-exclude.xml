<?xml version="1.0" encoding="UTF-8"?>
<FindBugsFilter>
  <!-- The internal packages are not exported, and share their state on purpose. -->
  <Match>
    <Package name="~loquet\.internal\..*"/>
    <Bug pattern="EI_EXPOSE_REP,EI_EXPOSE_REP2"/>
  </Match>
  <!-- The driver's mutex guards the core. Only the volatile fields of a lease are read without it. -->
  <Match>
    <Class name="loquet.internal.core.Lease"/>
    <Bug pattern="AT_NONATOMIC_64BIT_PRIMITIVE,AT_NONATOMIC_OPERATIONS_ON_SHARED_VARIABLE,AT_STALE_THREAD_WRITE_OF_PRIMITIVE"/>
  </Match>
  <!-- It guards this field too. -->
  <Match>
    <Class name="loquet.internal.io.Network"/>
    <Field name="interestChanged"/>
    <Bug pattern="AT_STALE_THREAD_WRITE_OF_PRIMITIVE"/>
  </Match>
  <!-- This field only keeps an object reachable. -->
  <Match>
    <Class name="loquet.internal.core.Lease"/>
    <Field name="attachment"/>
    <Bug pattern="URF_UNREAD_FIELD"/>
  </Match>
  <!-- The adapters are not final, so that Spring can proxy them. Their constructors only check arguments. -->
  <Match>
    <Package name="~loquet\.(shedlock|spring)"/>
    <Bug pattern="CT_CONSTRUCTOR_THROW"/>
  </Match>
</FindBugsFilter>
