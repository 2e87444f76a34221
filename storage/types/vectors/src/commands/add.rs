//! VADD and VREM: the commands that change which elements a set has.

use super::vector::{INVALID, VectorArgument, check_finite, wrong_dimension, wrong_input};
use super::{Outcome, integer_in, width};
use crate::set::{ELEMENTS_MAX, M_RANGE};
use crate::{Quantization, Shape, VectorSet};
use simurgh_extension::{ClientLimits, FamilyContext};
use simurgh_protocol::{Args, CommandError};

/// A short request can ask for a huge matrix. A client's may map 4,096 dimensions to as many.
const CLIENT_MATRIX_BYTES_MAX: u64 = 64 << 20;
/// No matrix is larger, whoever asks: a file holds it as one string.
const MATRIX_BYTES_MAX: u64 = 1 << 31;

/// The words of a VADD.
pub(crate) struct AddRequest<'a> {
    pub shape: Shape,
    pub name: &'a [u8],
    pub width: usize,
    attributes: Option<&'a [u8]>,
}

/// The dimension after `REDUCE`, and the vector.
pub(crate) fn find_vector(args: &Args<'_>) -> Outcome<(Option<usize>, VectorArgument)> {
    if !args.is(2, "REDUCE") {
        return Ok((None, VectorArgument::at(args, 2)?));
    }
    let vector = VectorArgument::at(args, 4)?;
    Ok((Some(integer_in(args.at(3), 1..=vector.dimension, INVALID)?), vector))
}

impl<'a> AddRequest<'a> {
    pub fn parse(args: &Args<'a>, reduced: Option<usize>, vector: VectorArgument) -> Outcome<Self> {
        let name = args.get(vector.end).ok_or(CommandError::WrongArity("VADD"))?;
        let (dimension, projected_from) = (reduced.unwrap_or(vector.dimension), reduced.map(|_| vector.dimension));
        let shape = Shape { dimension, projected_from, quantization: Quantization::Bytes, m: 16 };
        let mut request = Self { shape, name, width: 200, attributes: None };
        let mut words = args.from(vector.end + 1);
        while let Some(option) = words.next() {
            request.set_option(option, &mut words)?;
        }
        Ok(request)
    }

    fn set_option(&mut self, option: &[u8], words: &mut dyn Iterator<Item = &'a [u8]>) -> Outcome {
        const UNKNOWN: CommandError = CommandError::Text("ERR invalid option after element");
        let is = |name: &str| option.eq_ignore_ascii_case(name.as_bytes());
        if is("NOQUANT") {
            self.shape.quantization = Quantization::Floats;
        } else if is("Q8") {
            self.shape.quantization = Quantization::Bytes;
        } else if is("BIN") {
            self.shape.quantization = Quantization::Bits;
        } else if is("EF") {
            self.width = width(words.next().ok_or(UNKNOWN)?)?;
        } else if is("M") {
            self.shape.m = integer_in(words.next().ok_or(UNKNOWN)?, M_RANGE, "ERR invalid M")?;
        } else if is("SETATTR") {
            self.attributes = Some(words.next().ok_or(UNKNOWN)?);
        } else if !is("CAS") {
            // CAS asks not to hold up other clients. The request's estimated work decides that, with or without it.
            return Err(UNKNOWN);
        }
        Ok(())
    }

    fn check_shape(&self, stored: Shape) -> Outcome {
        let given = self.shape.projected_from.unwrap_or(self.shape.dimension);
        if self.shape.quantization != stored.quantization {
            return Err(CommandError::Text("ERR asked quantization mismatch with existing vector set"));
        }
        if self.shape.m != stored.m {
            return Err(CommandError::Text("ERR asked M value mismatch with existing vector set"));
        }
        match (self.shape.projected_from, stored.projected_from) {
            _ if self.shape == stored => Ok(()),
            (Some(_), None) if given == stored.dimension => {
                Err(CommandError::Text("ERR cannot add projection to existing set without projection"))
            }
            (Some(_), Some(inputs)) if self.shape.dimension == stored.dimension => Err(wrong_input(given, inputs)),
            _ => Err(wrong_dimension(given, stored.dimension)),
        }
    }

    /// Returns whether the element is new. A primary may have taken a vector that a client here may not send.
    fn add_to(&self, set: &mut VectorSet, vector: &[f32], is_from_client: bool) -> Outcome<bool> {
        self.check_shape(set.shape())?;
        let projected = set.contents.projection.as_ref().map(|projection| projection.apply(vector));
        let vector = projected.as_deref().unwrap_or(vector);
        if is_from_client {
            check_finite(vector)?;
        }
        if set.len() == ELEMENTS_MAX && set.node_of(self.name).is_none() {
            return Err(CommandError::Text("ERR the vector set is full"));
        }
        let is_new = set.add(self.name, vector, self.width);
        if let Some(attributes) = self.attributes {
            set.set_attributes(self.name, attributes);
        }
        Ok(is_new)
    }
}

fn check_matrix(shape: Shape, limits: Option<ClientLimits>) -> Outcome {
    let bytes = 4 * shape.projected_from.unwrap_or(0) as u64 * shape.dimension as u64;
    if bytes > limits.map_or(MATRIX_BYTES_MAX, |_| CLIENT_MATRIX_BYTES_MAX) {
        return Err(CommandError::Text("ERR the matrix of REDUCE would be larger than 64 MiB"));
    }
    if limits.is_some_and(|limits| (1..bytes).contains(&limits.memory_max)) {
        return Err(CommandError::Text("OOM the matrix of REDUCE would be larger than 'maxmemory'"));
    }
    Ok(())
}

/// `VADD key [REDUCE dim] (FP32 blob | VALUES count value ...) element [option ...]`: whether the element is new.
pub fn vadd(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    let (key, limits) = (args.at(1), cx.client_limits());
    let (reduced, argument) = find_vector(args)?;
    let vector = argument.read(args)?;
    let request = AddRequest::parse(args, reduced, argument)?;
    let add = |set: &mut VectorSet| request.add_to(set, &vector, limits.is_some());
    let is_new = cx.edit(key, |set, _| set.map(add).transpose())?;
    if is_new.is_some() {
        cx.changed(key);
    } else {
        check_matrix(request.shape, limits)?;
        let mut set = VectorSet::new(request.shape);
        add(&mut set)?;
        cx.store(key, Box::new(set));
    }
    cx.reply().boolean(is_new.unwrap_or(true));
    Ok(())
}

/// `VREM key element`: whether it existed. The key goes with its last element.
pub fn vrem(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    let existed =
        cx.edit(args.at(1), |set: Option<&mut VectorSet>, _| Ok(set.is_some_and(|set| set.remove(args.at(2)))))?;
    if existed {
        cx.changed(args.at(1));
    }
    cx.reply().boolean(existed);
    Ok(())
}
