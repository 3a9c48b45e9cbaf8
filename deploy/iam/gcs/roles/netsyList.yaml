title: Netsy list
description: List a bucket's objects. Conditions on object names can't narrow it.
stage: GA
includedPermissions:
- storage.objects.list
