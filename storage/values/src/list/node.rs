//! A node of a large list: a packed list of some elements, or one element that is too large to be packed.
//!
//! Either may be compressed, by `list-compress-depth` or by a learned table. A reader then gets a temporary copy, and a change expands the node.

use super::limit::ListLimit;
use crate::codec::lzf;
use crate::packed::listpack::{self, Item, Listpack};
use crate::shrinking::{InnerNode, NodeReviser, NodeShrinker, ShrunkNode};
use simurgh_extension::size_class;

/// A node.
#[derive(Clone, Debug)]
pub(super) struct ListNode {
    body: Body,
    /// Elements, beside the body so that a walk over the nodes need not look into them.
    count: u32,
    /// Its number among the nodes at a snapshot's cut, from one on, for as long as it has to be written as it is.
    pub number: u32,
}

#[derive(Clone, Debug)]
enum Body {
    Packed(Listpack),
    /// Boxed twice, so that each variant is one word.
    Plain(Box<Box<[u8]>>),
    Compressed(Box<CompressedBody>),
}

#[derive(Clone, Debug)]
struct CompressedBody {
    form: CompressedForm,
    /// Bytes before compression.
    length: usize,
    is_plain: bool,
}

#[derive(Clone, Debug)]
enum CompressedForm {
    Lzf(Box<[u8]>),
    Shrunk(ShrunkNode),
}

/// A shorter node is not worth compressing.
const COMPRESSED_BYTES_MIN: usize = 48;

impl CompressedBody {
    fn expand(&self) -> Body {
        let build = |bytes: &[u8]| {
            if self.is_plain {
                Body::Plain(Box::new(bytes.into()))
            } else {
                Body::Packed(Listpack::from_own_bytes(bytes))
            }
        };
        match &self.form {
            CompressedForm::Lzf(lzf) => {
                build(&lzf::decompress(lzf, self.length).expect("this node has compressed the bytes itself"))
            }
            CompressedForm::Shrunk(node) => node.expand(build),
        }
    }

    fn stored_bytes(&self) -> &[u8] {
        match &self.form {
            CompressedForm::Lzf(lzf) => lzf,
            CompressedForm::Shrunk(node) => node.coded(),
        }
    }
}

impl Body {
    fn as_ref(&self) -> NodeRef<'_> {
        match self {
            Self::Packed(list) => NodeRef::Packed(list),
            Self::Plain(text) => NodeRef::Plain(text),
            Self::Compressed(_) => unreachable!("the caller has expanded the node"),
        }
    }
}

const _: () = assert!(size_of::<ListNode>() == 24, "below a node of Redis, which takes 32 bytes");

/// A node to look into.
#[derive(Clone, Copy, Debug)]
pub enum NodeRef<'a> {
    /// Elements, packed.
    Packed(&'a Listpack),
    /// One large element.
    Plain(&'a [u8]),
}

impl<'a> NodeRef<'a> {
    /// The packed list's bytes, or the element's.
    #[must_use]
    pub fn as_bytes(self) -> &'a [u8] {
        match self {
            Self::Packed(list) => list.as_bytes(),
            Self::Plain(text) => text,
        }
    }

    /// The element with this number, which must be there.
    pub(super) fn get(self, offset: usize) -> Item<'a> {
        match self {
            Self::Packed(list) => list.get(position(list, offset)),
            Self::Plain(text) => Item::Bytes(text),
        }
    }
}

impl ListNode {
    /// The bytes of its body, compressed or not.
    pub fn stored_bytes(&self) -> &[u8] {
        match &self.body {
            Body::Packed(list) => list.as_bytes(),
            Body::Plain(text) => text,
            Body::Compressed(body) => body.stored_bytes(),
        }
    }

    /// A node of one element.
    pub fn of(item: Item<'_>, limit: ListLimit) -> Self {
        if limit.is_large(item.text_length()) {
            Self::plain(item.to_vec())
        } else {
            Self::packed(Listpack::of(&[item]))
        }
    }

    pub fn plain(text: Vec<u8>) -> Self {
        Self { body: Body::Plain(Box::new(text.into_boxed_slice())), count: 1, number: 0 }
    }

    pub fn packed(list: Listpack) -> Self {
        // Two bytes are the least for an element, and a listpack is shorter than 2^32.
        let count = u32::try_from(list.len()).expect("a listpack has fewer elements than bytes");
        Self { body: Body::Packed(list), count, number: 0 }
    }

    /// Calls `with` for the node's content.
    #[inline]
    pub fn read<R>(&self, with: impl FnOnce(NodeRef<'_>) -> R) -> R {
        let expanded;
        let body = match &self.body {
            Body::Compressed(body) => {
                expanded = body.expand();
                &expanded
            }
            Body::Packed(_) | Body::Plain(_) => &self.body,
        };
        with(body.as_ref())
    }

    #[inline]
    pub fn is_compressed(&self) -> bool {
        matches!(self.body, Body::Compressed(_))
    }

    #[inline]
    pub fn shrunk(&self) -> Option<&ShrunkNode> {
        let Body::Compressed(body) = &self.body else { return None };
        if let CompressedForm::Shrunk(node) = &body.form { Some(node) } else { None }
    }

    /// Whether it is one large element.
    #[inline]
    pub fn is_plain(&self) -> bool {
        self.size().is_none()
    }

    /// Compresses the node if that saves memory.
    pub fn compress(&mut self) {
        if self.is_compressed() {
            return;
        }
        let bytes = self.body.as_ref().as_bytes();
        let Some(lzf) = (bytes.len() >= COMPRESSED_BYTES_MIN).then(|| lzf::compress(bytes)).flatten() else { return };
        if size_class(size_of::<CompressedBody>()) + size_class(lzf.len()) < self.bytes() {
            self.put_compressed(CompressedForm::Lzf(lzf.as_slice().into()));
        }
    }

    /// Offers the node to `shrink`, unless it is compressed.
    pub fn shrink(&mut self, shrink: &mut NodeShrinker<'_>) {
        if !self.is_compressed()
            && let Some(node) = shrink(self.stored_bytes())
        {
            self.put_compressed(CompressedForm::Shrunk(node));
        }
    }

    /// Offers the node to `revise`, unless `list-compress-depth` has compressed it.
    pub fn revise(&mut self, revise: &mut NodeReviser<'_>) {
        let Body::Compressed(body) = &mut self.body else {
            return self.shrink(&mut |text| revise(InnerNode::Plain(text)));
        };
        if let CompressedForm::Shrunk(node) = &mut body.form
            && let Some(revised) = revise(InnerNode::Shrunk(node))
        {
            *node = revised;
        }
    }

    fn put_compressed(&mut self, form: CompressedForm) {
        let body = CompressedBody { form, length: self.stored_bytes().len(), is_plain: self.is_plain() };
        self.body = Body::Compressed(Box::new(body));
    }

    #[inline]
    pub fn expand(&mut self) {
        if let Body::Compressed(body) = &self.body {
            std::hint::cold_path();
            self.body = body.expand();
        }
    }

    pub fn into_list(mut self) -> Option<Listpack> {
        self.expand();
        if let Body::Packed(list) = self.body { Some(list) } else { None }
    }

    #[inline]
    pub fn len(&self) -> usize {
        self.count as usize
    }

    /// Allocated bytes.
    pub fn bytes(&self) -> usize {
        match &self.body {
            Body::Packed(list) => list.bytes(),
            Body::Plain(text) => size_class(text.len()),
            Body::Compressed(body) => size_class(size_of::<CompressedBody>()) + size_class(body.stored_bytes().len()),
        }
    }

    /// Allocated bytes of a packed node that is not compressed.
    #[inline]
    pub fn packed_bytes(&self) -> usize {
        match &self.body {
            Body::Packed(list) => list.bytes(),
            Body::Plain(_) | Body::Compressed(_) => 0,
        }
    }

    /// Bytes and elements of a packed one, as limits count them.
    pub fn size(&self) -> Option<(usize, usize)> {
        match &self.body {
            Body::Packed(list) => Some((list.as_bytes().len(), self.len())),
            Body::Plain(_) => None,
            Body::Compressed(body) => (!body.is_plain).then_some((body.length, self.len())),
        }
    }

    /// Whether it is packed and has room for an element of this length.
    pub fn has_room(&self, length: usize, limit: ListLimit) -> bool {
        self.size().is_some_and(|(bytes, count)| limit.has_room(bytes, count, length))
    }

    /// Changes the packed list by `with`, which adds as many elements as `added` says (or removes them).
    pub fn change<R>(&mut self, added: isize, with: impl FnOnce(&mut Listpack) -> R) -> R {
        self.expand();
        let Body::Packed(list) = &mut self.body else { unreachable!("only packed nodes are changed in part") };
        self.count = self.count.checked_add_signed(added as i32).expect("no more elements go than are there");
        with(list)
    }

    /// Removes up to `count` elements from the one with the number `offset` on, of a packed node; how many.
    pub fn remove_run(&mut self, offset: usize, count: usize) -> usize {
        let removed = count.min(self.len() - offset);
        self.change(-(removed as isize), |list| {
            let at = position(list, offset);
            list.remove_run(at, removed);
        });
        removed
    }

    /// Takes the elements from the one with the number `offset` on into a node of their own.
    pub fn split_off(&mut self, offset: usize) -> Self {
        let moved = self.len() - offset;
        let tail = self.change(-(moved as isize), |list| {
            let at = if moved == 0 { list.end() } else { position(list, offset) };
            list.split_off(at)
        });
        Self { body: Body::Packed(tail), count: moved as u32, number: 0 }
    }
}

/// Where the element with this number is; it must be there.
pub(super) fn position(list: &Listpack, offset: usize) -> usize {
    isize::try_from(offset).ok().and_then(|offset| list.seek(offset)).expect("the element is there")
}

/// The elements of one node, in one direction.
pub(super) enum NodeIter<'a> {
    Forward(listpack::ListpackIter<'a>),
    Backward(&'a Listpack, Option<usize>),
    Plain(Option<&'a [u8]>),
}

impl<'a> NodeIter<'a> {
    /// All from the first on.
    pub fn forward(node: NodeRef<'a>) -> Self {
        match node {
            NodeRef::Packed(list) => Self::Forward(list.iter()),
            NodeRef::Plain(text) => Self::Plain(Some(text)),
        }
    }

    /// All from the last on, backwards.
    pub fn backward(node: NodeRef<'a>) -> Self {
        match node {
            NodeRef::Packed(list) => Self::Backward(list, list.last()),
            NodeRef::Plain(text) => Self::Plain(Some(text)),
        }
    }

    /// Iterates from element `offset`, which must exist, towards one end.
    pub fn from(node: NodeRef<'a>, offset: usize, is_forward: bool) -> Self {
        match node {
            NodeRef::Packed(list) if is_forward => Self::Forward(list.iter_from(position(list, offset))),
            NodeRef::Packed(list) => Self::Backward(list, Some(position(list, offset))),
            NodeRef::Plain(text) => Self::Plain(Some(text)),
        }
    }
}

impl<'a> Iterator for NodeIter<'a> {
    type Item = Item<'a>;

    #[inline]
    fn next(&mut self) -> Option<Item<'a>> {
        match self {
            Self::Forward(items) => items.next(),
            Self::Backward(list, at) => {
                let here = (*at)?;
                *at = list.prev(here);
                Some(list.get(here))
            }
            Self::Plain(text) => text.take().map(Item::Bytes),
        }
    }
}
